"""Run folders as earlier releases wrote them."""

import pyarrow.parquet as pq

from bandits.store.run_folder import RunFolder


def store_without_defaults(folder):
    """Rewrite cells.parquet as releases up to 0.14.0 wrote it: with the parameters of the keys only."""
    table = pq.read_table(folder / "cells.parquet")
    for name in [name for name in table.column_names if name.endswith("key_parameters")]:
        previous = name.replace("key_", "")
        table = table.set_column(table.column_names.index(previous), previous, table[name]).drop_columns(name)
    RunFolder(folder).write_cells(table)
