"""JAX loops: a compiled loop over the rounds, and `vmap` over the replications, in JAX's default single precision."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

import jax
import jax.numpy as jnp
import numpy as np
import problems
from jax import Array
from problems import KEPT, N_FEATURES, N_LEARNERS, N_SLOTS, REPLACED, FloatArray, IntArray

State = tuple[Array, ...]


def choose_by_ucb(count: Array, total: Array, budget: Array) -> Array:
    """Return the position of the largest upper confidence bound along the last axis."""
    return jnp.where(count == 0, jnp.inf, total / count + jnp.sqrt(budget / count)).argmax(axis=-1)


def play_ucb(arm_means: FloatArray, graph: IntArray | None, key: Array, horizon: int) -> Array:
    """Play pooled UCB on a feedback graph, or UCB1 without a graph. The noise is drawn before the loop."""
    means = jnp.array(arm_means)
    noise = jax.random.normal(key, (horizon,) if graph is None else (horizon, graph.shape[1]))

    def play_round(state: State, inputs: State) -> tuple[State, None]:
        count, total, regret = state
        budget, z = inputs
        arm = choose_by_ucb(count, total, budget)
        seen = arm if graph is None else jnp.array(graph)[arm]
        return (count.at[seen].add(1), total.at[seen].add(means[seen] + z), regret + (means.max() - means[arm])), None

    start = jnp.zeros_like(means), jnp.zeros_like(means), jnp.zeros(())
    (_, _, regret), _ = jax.lax.scan(play_round, start, (2 * jnp.log(jnp.arange(1, horizon + 1)), noise))
    return regret


def play_gosine(key: Array, horizon: int) -> Array:
    """Play GosInE. A phase works on a compact copy of the statistics of the active arms."""
    means = jnp.array(problems.GOSSIP_MEANS)
    reward_key, partner_key = jax.random.split(key)

    def play_round(active_means: Array, t: Array, state: State) -> State:
        count, total = state
        is_played = jnp.arange(N_SLOTS) == choose_by_ucb(count, total, 4 * jnp.log(t))[:, None]
        has_won = jax.random.uniform(jax.random.fold_in(reward_key, t), (N_LEARNERS, 1)) < active_means
        return count + is_played, total + (is_played & has_won)

    def play_phase(state: State, rounds: Array) -> tuple[State, None]:
        arms, count, total = state
        first, last = rounds
        active = jnp.arange(N_LEARNERS)[:, None], arms
        before = count[active], total[active]
        new_count, new_total = jax.lax.fori_loop(first, last + 1, partial(play_round, means[arms]), before)
        arms = gossip(arms, new_count - count[active], jax.random.fold_in(partner_key, last))
        return (arms, count.at[active].set(new_count), total.at[active].set(new_total)), None

    zeros = jnp.zeros((N_LEARNERS, means.size))
    start = jnp.array(problems.FIRST_ARMS), zeros, zeros
    (_, pulls, _), _ = jax.lax.scan(play_phase, start, jnp.array(problems.list_phases(horizon)))
    return pulls.sum(axis=0) @ (means.max() - means)


def gossip(arms: Array, phase_pulls: Array, key: Array) -> Array:
    """Replace each learner's less played dynamic arm by the most played arm of a random partner."""
    learners = jnp.arange(N_LEARNERS)
    partner = (learners + jax.random.randint(key, learners.shape, 1, N_LEARNERS)) % N_LEARNERS
    offer = arms[learners, phase_pulls.argmax(axis=1)][partner]

    swaps = phase_pulls[:, REPLACED] > phase_pulls[:, KEPT]
    winner = jnp.where(swaps, arms[:, REPLACED], arms[:, KEPT])
    loser = jnp.where(swaps, arms[:, KEPT], arms[:, REPLACED])
    is_new = (arms != offer[:, None]).all(axis=1)
    return arms.at[:, KEPT].set(winner).at[:, REPLACED].set(jnp.where(is_new, offer, loser))


def play_linucb(key: Array, horizon: int) -> Array:
    """Play LinUCB with Sherman-Morrison updates of the inverse Gram matrix."""

    def play_round(t: Array, state: State) -> State:
        inverse, target, regret = state
        normals = jax.random.normal(jax.random.fold_in(key, t), (1 + problems.N_LINEAR_ARMS * N_FEATURES,))
        x = normals[1:].reshape(-1, N_FEATURES)
        x /= jnp.linalg.norm(x, axis=1, keepdims=True)

        solved = x @ inverse
        variance = (solved * x).sum(axis=1)
        arm = jnp.argmax(solved @ target + jnp.sqrt(variance))

        means = x @ problems.THETA
        inverse -= jnp.outer(solved[arm], solved[arm] / (1 + variance[arm]))
        return inverse, target + (means[arm] + normals[0]) * x[arm], regret + (means.max() - means[arm])

    start = jnp.eye(N_FEATURES), jnp.zeros(N_FEATURES), jnp.zeros(())
    _, _, regret = jax.lax.fori_loop(0, horizon, play_round, start)
    return regret


def replicate(play: Callable[[Array, int], Array]) -> problems.Play:
    """Vectorise and compile the play of one replication."""
    play_batch = jax.jit(jax.vmap(play, in_axes=(0, None)), static_argnums=1)

    def play_all(replications: int, horizon: int) -> FloatArray:
        keys = jax.random.split(jax.random.key(3), replications)
        return np.asarray(play_batch(keys, horizon), dtype=np.float64)  # waits for the result

    return play_all


if __name__ == "__main__":
    problems.print_measurements(
        {
            "ucb1": replicate(partial(play_ucb, problems.UCB_MEANS, None)),
            "pooled_ucb": replicate(partial(play_ucb, problems.CYCLE_MEANS, problems.CYCLE)),
            "gosine": replicate(play_gosine),
            "linucb": replicate(play_linucb),
        }
    )
