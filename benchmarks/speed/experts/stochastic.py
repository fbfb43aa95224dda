"""An expert's loops for Bernoulli arms without contexts, and for GP-UCB."""

import math

import numpy as np
from common import UNPLAYED, add_reward, choose_optimistic, compiled, draw_arm, send, start_queue, start_record


@compiled
def play_delayed_ucb1(means, mean_delay, batch_every, log_t, rng):
    """Play UCB1 with exponential delays, or with batches."""
    record = start_record(means.size)
    latest, earlier = start_queue(log_t.size)
    arms, rewards = np.empty(log_t.size, dtype=np.int64), np.empty(log_t.size)
    best, regret = means.max(), 0.0

    for t in range(log_t.size):
        arms[t] = choose_optimistic(record[2], math.sqrt(2 * log_t[t]), record[3])
        rewards[t] = rng.random() < means[arms[t]]
        regret += best - means[arms[t]]
        wait = batch_every - 1 - t % batch_every if batch_every > 1 else int(mean_delay * rng.standard_exponential())
        send(latest, earlier, t, t + wait)

        play = latest[t]
        while play >= 0:
            add_reward(record, arms[play], rewards[play])
            play = earlier[play]
    return regret


@compiled
def play_ucb1_with_random_ties(means, log_t, rng):
    """Play UCB1, and draw a number only where indices tie."""
    record = start_record(means.size)
    _, _, mean, width = record
    tied = np.empty(means.size, dtype=np.int64)
    best, regret = means.max(), 0.0

    for t in range(log_t.size):
        factor, best_index, n_tied = math.sqrt(2 * log_t[t]), -UNPLAYED, 0
        for k in range(means.size):
            index = mean[k] + factor * width[k]
            if index >= best_index:
                n_tied = n_tied + 1 if index == best_index else 1
                best_index, tied[n_tied - 1] = index, k
        arm = tied[int(rng.random() * n_tied) if n_tied > 1 else 0]
        regret += best - means[arm]
        add_reward(record, arm, rng.random() < means[arm])
    return regret


@compiled
def trace_ucb1(means, log_t, rng):
    """Play UCB1, and return the columns of a trace: regret, reward, optimal, action and propensity."""
    record = start_record(means.size)
    trace = np.empty((5, log_t.size))
    best, regret, total = means.max(), 0.0, 0.0

    for t in range(log_t.size):
        arm = choose_optimistic(record[2], math.sqrt(2 * log_t[t]), record[3])
        reward = rng.random() < means[arm]
        add_reward(record, arm, reward)
        regret += best - means[arm]
        total += reward
        trace[0, t], trace[1, t], trace[2, t], trace[3, t], trace[4, t] = regret, total, means[arm] == best, arm, 1.0
    return trace


@compiled
def play_ucb1_on_drifting(n_arms, volatility, log_t, rng):
    """Play UCB1 on means that do reflected random walks."""
    record = start_record(n_arms)
    means = rng.random(n_arms)
    regret = 0.0

    for t in range(log_t.size):
        best = 0.0
        for k in range(n_arms):
            means[k] = 1 - abs(1 - abs(means[k] + volatility * rng.standard_normal()))
            best = max(best, means[k])
        arm = choose_optimistic(record[2], math.sqrt(2 * log_t[t]), record[3])
        regret += best - means[arm]
        add_reward(record, arm, rng.random() < means[arm])
    return regret


@compiled
def play_sw_ucb(before, after, change, window, log_t, rng):
    """Play sliding-window UCB on means that change once."""
    record = start_record(before.size)
    arms, rewards = np.empty(log_t.size, dtype=np.int64), np.empty(log_t.size)
    means, best, regret = before, before.max(), 0.0

    for t in range(log_t.size):
        if t + 1 == change:
            means, best = after, after.max()
        arms[t] = choose_optimistic(record[2], math.sqrt(0.6 * log_t[min(t, window - 1)]), record[3])
        rewards[t] = rng.random() < means[arms[t]]
        regret += best - means[arms[t]]
        if t >= window:
            add_reward(record, arms[t - window], rewards[t - window], -1.0)
        add_reward(record, arms[t], rewards[t])
    return regret


@compiled
def play_exp3(means, log_t, rng):
    """Play EXP3. A round changes one weight, and so takes one exponential."""
    rate = math.sqrt(2 * math.log(means.size) / (log_t.size * means.size))
    weights = np.full(means.size, 1e200)
    best, regret = means.max(), 0.0

    for _ in range(log_t.size):
        total = weights.sum()
        arm = draw_arm(weights, total, rng)
        regret += best - means[arm]
        if rng.random() >= means[arm]:
            weights[arm] *= math.exp(-rate * total / weights[arm])
        if total < 1e-100:
            weights *= 1e200
    return regret


@compiled
def play_softmax(means, temperature, log_t, rng):
    """Play softmax. A round changes one weight, and so takes one exponential."""
    pulls, total, weights = np.zeros((3, means.size))
    best, regret = means.max(), 0.0

    for t in range(log_t.size):
        arm = t if t < means.size else draw_arm(weights, weights.sum(), rng)
        regret += best - means[arm]
        pulls[arm] += 1
        total[arm] += rng.random() < means[arm]
        weights[arm] = math.exp(total[arm] / (pulls[arm] * temperature))
    return regret


@compiled
def play_gradient_bandit(means, rate, log_t, rng):
    """Play the gradient bandit with a baseline."""
    preference, weights = np.zeros((2, means.size))
    best, regret, baseline = means.max(), 0.0, 0.0

    for t in range(log_t.size):
        total = 0.0
        for k in range(means.size):
            weights[k] = math.exp(preference[k])
            total += weights[k]
        arm = draw_arm(weights, total, rng)
        reward = rng.random() < means[arm]
        regret += best - means[arm]

        step = rate * (reward - baseline) if t else 0.0
        for k in range(means.size):
            preference[k] -= step / total * weights[k]
        preference[arm] += step
        baseline += (reward - baseline) / (t + 1)
    return regret


@compiled
def play_etc(means, m, log_t, rng):
    """Play explore-then-commit. Like the engine, the loop draws the rewards of all rounds."""
    wins = np.zeros(means.size)
    best, regret, arm = means.max(), 0.0, 0

    for t in range(log_t.size):
        if t <= m * means.size:
            arm = t % means.size if t < m * means.size else wins.argmax()
        regret += best - means[arm]
        wins[arm] += rng.random() < means[arm]
    return regret


@compiled
def play_discounted_thompson(means, gamma, log_t, rng):
    """Play discounted Thompson sampling."""
    wins, losses, draws = np.zeros((3, means.size))
    best, regret = means.max(), 0.0

    for _ in range(log_t.size):
        for k in range(means.size):
            draws[k] = rng.beta(1 + wins[k], 1 + losses[k])
            wins[k] *= gamma
            losses[k] *= gamma
        arm = draws.argmax()
        reward = rng.random() < means[arm]
        regret += best - means[arm]
        wins[arm] += reward
        losses[arm] += 1 - reward
    return regret


@compiled
def play_delayed_thompson(means, mean_delay, log_t, rng):
    """Play Thompson sampling that counts its pending plays, with exponential delays."""
    wins, pulls, n_pending, draws = np.zeros((4, means.size))
    latest, earlier = start_queue(log_t.size)
    arms = np.empty(log_t.size, dtype=np.int64)
    best, regret = means.max(), 0.0

    for t in range(log_t.size):
        for k in range(means.size):
            inflation = 1 + n_pending[k] / (2 + pulls[k])
            draws[k] = rng.beta((1 + wins[k]) * inflation, (1 + pulls[k] - wins[k]) * inflation)
        arms[t] = draws.argmax()
        regret += best - means[arms[t]]
        n_pending[arms[t]] += 1
        send(latest, earlier, t, t + int(mean_delay * rng.standard_exponential()))

        play = latest[t]
        while play >= 0:
            n_pending[arms[play]] -= 1
            pulls[arms[play]] += 1
            wins[arms[play]] += rng.random() < means[arms[play]]
            play = earlier[play]
    return regret


@compiled
def play_gp_ucb(means, sd, prior_root, log_t, rng):
    """Play GP-UCB with Potter's update, which visits each row of the covariance's root once in a round."""
    root, mean, width = prior_root.copy(), np.zeros(means.size), np.ones(means.size)
    best, regret = means.max(), 0.0

    for t in range(log_t.size):
        beta = 2 * (math.log(means.size * math.pi**2 / 0.6) + 2 * log_t[t])
        arm = choose_optimistic(mean, 0.45 * math.sqrt(beta), width)
        regret += best - means[arm]
        error = means[arm] + sd * rng.standard_normal() - mean[arm]
        variance = sd * sd + width[arm] ** 2
        shrinkage = 1 / (1 + sd / math.sqrt(variance))

        phi = root[arm].copy()
        for k in range(means.size):
            row, gain, square = root[k], 0.0, 0.0
            for j in range(phi.size):
                gain += row[j] * phi[j] / variance
            for j in range(phi.size):
                row[j] -= shrinkage * gain * phi[j]
                square += row[j] * row[j]
            mean[k] += gain * error
            width[k] = math.sqrt(square)
    return regret
