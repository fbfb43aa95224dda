"""A signal that arrives while LLVM generates code still interrupts the program."""

import signal
import time

import llvmlite.binding as llvm
import pytest

from bandits import simulate
from bandits.scheduler.signals import interrupt_outside_llvm, terminate_as_interrupt


def compile_with_signal(number, finished_callbacks):
    """Send a signal from the callback in which numba receives machine code, and then wait for its effect."""

    def receive_code(module, code):
        signal.raise_signal(number)
        finished_callbacks.append(number)

    llvm.initialize_native_target()
    llvm.initialize_native_asmprinter()
    machine = llvm.Target.from_default_triple().create_target_machine()
    engine = llvm.create_mcjit_compiler(llvm.parse_assembly("define void @nothing() { ret void }"), machine)
    engine.set_object_cache(receive_code)
    engine.finalize_object()

    for _ in range(1000):
        time.sleep(0.01)


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_signal_interrupts_after_the_callback_has_finished(number):
    finished_callbacks = []
    handler = signal.getsignal(number)

    with pytest.raises(KeyboardInterrupt), terminate_as_interrupt():
        compile_with_signal(number, finished_callbacks)

    assert finished_callbacks == [number]
    assert signal.getsignal(number) is handler


def test_ctrl_c_during_compilation_ends_a_simulation():
    class Compiling:
        n_arms = 2

        def step(self, arm):
            compile_with_signal(signal.SIGINT, [])
            pytest.fail("Ctrl-C was lost")

    with pytest.raises(KeyboardInterrupt):
        simulate(Compiling, "uniform", horizon=1, replications=2)


def test_own_handler_of_a_program_stays():
    received = []
    previous = signal.signal(signal.SIGINT, lambda number, frame: received.append(number))
    try:
        with interrupt_outside_llvm():
            signal.raise_signal(signal.SIGINT)
    finally:
        signal.signal(signal.SIGINT, previous)

    assert received == [signal.SIGINT]
