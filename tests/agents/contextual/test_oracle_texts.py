"""Text specifications of regression oracles: the allow-list, size limits and seeding."""

from __future__ import annotations

import inspect
import re
import sys

import numpy as np
import pytest
from scipy import stats
from sklearn.base import BaseEstimator, RegressorMixin
from sklearn.ensemble import BaggingRegressor
from sklearn.linear_model import Ridge, RidgeCV
from sklearn.model_selection import RandomizedSearchCV, RepeatedKFold
from sklearn.pipeline import Pipeline
from sklearn.utils import all_estimators
from sklearn.utils._param_validation import StrOptions

from bandits import Context, Policy, Problem, agent
from bandits.agents.contextual._oracles import allowed as _allowed
from bandits.agents.contextual._oracles.estimators import build_estimator, format_estimator
from bandits.agents.contextual._oracles.oracle import Model
from bandits.applications.serving import file
from bandits.errors import BadParameter, PolicyFileError

PIPE = "make_pipeline(StandardScaler(), Ridge())"
CACHING = f"GridSearchCV({PIPE}, {{'memory': ['models']}}, cv=2)"


class Remembering(RegressorMixin, BaseEstimator):
    """An estimator of a user, one of whose parameters has the name of a pipeline's."""

    def __init__(self, flavour="plain", memory=None):
        self.flavour = flavour
        self.memory = memory


class Open(RegressorMixin, BaseEstimator):
    def __init__(self, **options):
        pass


class OwnPipeline(Pipeline):
    pass


@pytest.mark.parametrize(
    "text",
    [
        CACHING,
        f"RandomizedSearchCV({PIPE}, [{{'ridge__alpha': [1]}}, {{'memory': (models,)}}])",
        f"GridSearchCV(BaggingRegressor({PIPE}), {{'estimator__memory': ['models']}})",
        f"GridSearchCV(GridSearchCV({PIPE}, {{}}), {{'param_grid': [{{'memory': ['models']}}]}})",
        "GridSearchCV(Pipeline([('m', Ridge())]), {'m': [make_pipeline(Ridge(), memory='models')]})",
        "GridSearchCV(Pipeline([('memory', Ridge())]), {'memory': ['passthrough']})",
        f"GridSearchCV(Pipeline([('m', Remembering())]), {{'m': [{PIPE}], 'm__memory': ['models']}})",
        "OwnPipeline([('m', Ridge())], memory='models')",
        "make_pipeline(FeatureAgglomeration(memory='models'), Ridge())",
        "make_pipeline(FunctionTransformer(make_pipeline, kw_args={'memory': 'models'}), Ridge())",
        "make_pipeline(CountVectorizer(input='filename'), Ridge())",
        "GridSearchCV(Ridge(), {}, pre_dispatch='2**n_jobs')",
        "GridSearchCV(Ridge(), {'output_file': ['out']})",
        "Ridge(solver='auto output=/a/file')",
        "GridSearchCV(Ridge(), {'output=file tol': [1]})",
        "GridSearchCV(Ridge(), {'forcedsplits_filename': [7]})",
        f"GridSearchCV({PIPE}, {{'ridge__fs': [True]}})",
        """GridSearchCV(Ridge(), {'tol "forced_splits"': [7]})""",
        "GridSearchCV(Ridge(), {'metric': ['l1 fs=7']})",
    ],
)
def test_text_sets_no_path_at_any_depth(text):
    with pytest.raises(ValueError, match="may not set"):
        format_estimator(text)


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("make_pipeline(Ridge(), memory=b'models')", "only estimators and literals"),
        ("make_pipeline(Ridge(), **{'memory': 'models'})", "only estimators and literals"),
        ("GridSearchCV(Ridge(), {'solver': {'svd'}})", "only estimators and literals"),
        ("Ridge(alpha=mutual_info_regression([[1]], [1], n_jobs=9))", "may not call"),
        ("Ridge(alpha=np.add([1], [2]))", "only with numbers"),
        ("RidgeCV(np.logspace(0, 1, 10_000_000_000))", "more than 1,000 points"),
        ("BaggingRegressor(" * 8 + "Ridge()" + ")" * 8, "more than 8 deep"),
        ("Ridge(alpha=" + "-" * 900 + "1)", "more than 32 levels"),
        ("a" + ".a" * 2000, "more than 32 levels"),
        ("make_pipeline(" + "Ridge(), " * 200 + ")", "201 parts"),
        ("RidgeCV([" + "1, " * 40_000 + "])", "limit is 100,000"),
    ],
    ids=lambda value: value[:30],
)
def test_other_forms_and_huge_texts_are_rejected(text, message):
    with pytest.raises(ValueError, match=message):
        format_estimator(text)


def test_estimator_object_has_the_same_depth_limit_as_text():
    estimator = Ridge()
    for _ in range(40):
        estimator = BaggingRegressor(estimator)

    with pytest.raises(ValueError, match="more than 8 deep"):
        format_estimator(estimator)


@pytest.mark.parametrize(
    "text",
    [
        "RandomForestRegressor(max_features='sqrt', n_jobs=-1)",
        f"GridSearchCV(estimator={PIPE}, param_grid={{'ridge__solver': ['svd'], 'standardscaler': ['passthrough']}})",
        "GridSearchCV(estimator=Ridge(), param_grid={}, refit='fit', scoring={'fit': 'r2'})",
        "Pipeline(steps=[('by column', ColumnTransformer(transformers=[('a/b', 'drop', [0])])), ('m', Ridge())])",
        "GaussianProcessRegressor(kernel=RBF(length_scale_bounds='fixed'))",
        "Remembering(flavour='of my own', memory='long')",
        "make_pipeline(ColumnTransformer(transformers=[('first', 'drop', slice(0, 2, None))]), Ridge())",
        "make_pipeline(OneHotEncoder(dtype=np.float32), Ridge())",
        "make_pipeline(FeatureUnion(transformer_list=[('data', PCA())], transformer_weights={'data': 2}), Ridge())",
        "GridSearchCV(estimator=Ridge(), param_grid={'interaction_constraints': ['[[0, 1], [2]]']})",
        "GridSearchCV(estimator=Remembering(), param_grid={'flavour': ['sweet', 'sour']})",
    ],
)
def test_allowed_text_is_unchanged(text):
    assert format_estimator(text) == text


def test_every_option_of_scikit_learn_is_allowed():
    for name, cls in all_estimators():
        for parameter, constraints in getattr(cls, "_parameter_constraints", {}).items():
            if any(isinstance(c, StrOptions) for c in constraints) and not name.endswith(("Vectorizer", "Hasher")):
                assert parameter in {*_allowed.OPTIONS, "random_state"}, name


def test_every_option_of_lightgbm_is_allowed_under_every_alias_and_no_location_is():
    lightgbm = pytest.importorskip("lightgbm")
    aliases = lightgbm.basic._ConfigAliases._get_all_param_aliases()
    locations = {name for name in aliases if name.endswith(("_filename", "_file", "_model"))}
    locations |= {"config", "data", "valid", "output_result", "machines"}
    model = lightgbm.LGBMRegressor(n_estimators=1, n_jobs=1, verbose=-1).fit(np.eye(3), np.arange(3))
    texts = set(re.findall(r"^\[(\w+): [a-z]\w*\]$", model.booster_.model_to_string(), re.MULTILINE))

    assert {"metric", "tree_learner"} <= texts
    for name, spellings in aliases.items():
        for spelling in spellings:
            assert _allowed._is_location(spelling, ()) == (name in locations) or name == "save_binary", spelling
            assert name not in texts or spelling in _allowed.OPTIONS, spelling


def test_every_option_of_xgboost_is_allowed():
    xgboost = pytest.importorskip("xgboost")

    for name, parameter in inspect.signature(xgboost.XGBModel).parameters.items():
        assert not _allowed._is_location(name, ())
        assert "str" not in str(parameter.annotation) or name in _allowed.OPTIONS, name

    options = {"eval_metric": "error@0.7", "monotone_constraints": "(1, -1)", "interaction_constraints": "[[0], [1]]"}
    built = build_estimator(format_estimator(xgboost.XGBRegressor(n_estimators=1, n_jobs=1, **options)))
    assert options.items() <= built.fit(np.eye(2), np.arange(2)).get_params().items()


def test_no_name_is_free_beside_a_library_class_that_takes_every_name(monkeypatch):
    monkeypatch.setattr(_allowed, "_is_from_library", lambda kind: kind is Open or "sklearn" in kind.__module__)

    with pytest.raises(ValueError, match="may not set m__output"):
        format_estimator("GridSearchCV(Pipeline([('output', 'drop'), ('m', Open())]), {'m__output': ['file']})")


def test_script_of_another_package_is_not_imported(tmp_path, monkeypatch):
    package = tmp_path / "boosters"
    package.mkdir()
    (package / "__init__.py").touch()
    (package / "script.py").write_text("raise SystemExit('ran')")
    (package / "models.py").write_text("from sklearn.linear_model import Ridge\nclass Booster(Ridge): pass")
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(_allowed, "builds_on_scikit_learn", lambda name: name == "boosters")

    for text in ("boosters.script.Booster", "boosters.script.deeper.Booster"):
        with pytest.raises(ValueError, match="no known estimator"):
            format_estimator(text)

    assert "boosters.script" not in sys.modules
    assert format_estimator("boosters.models.Booster(2)") == "boosters.models.Booster(alpha=2)"


@pytest.mark.parametrize("where", ["parameters", "state"])
def test_allow_list_applies_to_saved_policies(where, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    policy = Policy(agent("squarecb", oracle=PIPE), Problem(n_arms=2, context=Context(n_features=1, per_arm=False)))
    policy.learn(np.arange(8.0)[:, None], [0, 1] * 4, np.arange(8.0))
    policy.save("policy.npz")
    metadata, arrays = file.read_policy_file("policy.npz")
    if where == "state":
        metadata["values"]["oracle/text"] = CACHING
    else:
        metadata["agent"][where]["oracle"] = CACHING
    file.write_policy_file("policy.npz", metadata, arrays)

    with pytest.raises((PolicyFileError, BadParameter), match="may not set memory"):
        Policy.load("policy.npz").act([0.5])
    assert not (tmp_path / "models").exists()


def test_splitters_distributions_and_ranges_are_stored():
    assert format_estimator("sklearn.linear_model.RidgeCV(np.logspace(0, 1, 2))") == "RidgeCV(alphas=[1.0, 10.0])"
    assert format_estimator(RidgeCV(cv=RepeatedKFold(n_splits=2))) == "RidgeCV(cv=RepeatedKFold(n_splits=2))"

    search = RandomizedSearchCV(Ridge(), {"alpha": stats.loguniform(0.01, b=1), "max_iter": range(1, 3)})
    grid = "{'alpha': scipy.stats.loguniform(0.01, b=1), 'max_iter': [1, 2]}"
    assert format_estimator(search) == f"RandomizedSearchCV(estimator=Ridge(), param_distributions={grid})"
    assert format_estimator(format_estimator(search).replace("scipy.stats.", "")) == format_estimator(search)


@pytest.mark.parametrize(
    "text",
    [
        "make_pipeline(SelectKBest(mutual_info_regression, k=1), Ridge())",
        "GridSearchCV(Pipeline([('m', Ridge())]), {'m': [ExtraTreeRegressor(max_depth=1)]}, cv=2)",
        "RandomizedSearchCV(Ridge(), {'alpha': loguniform(0.1, 100)}, n_iter=1, cv=2)",
    ],
)
def test_model_depends_on_the_seed_and_not_on_the_global_generator(text):
    random = np.random.default_rng(0)
    x = random.integers(0, 3, (30, 6)).astype(float)
    reward = random.integers(0, 2, 30).astype(float)

    def predict(seed: int, state: int) -> bytes:
        np.random.seed(state)
        return Model(text, seed, x, reward)(x).tobytes()

    assert len({predict(1, state) for state in range(4)}) == 1
    assert len({predict(seed, 0) for seed in range(4)}) > 1
