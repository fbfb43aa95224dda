"""An expert's loops for contextual agents. Every round draws new features of each arm from the unit sphere."""

import math

import numpy as np
from common import compiled, draw_arm, inlined, send, start_queue


@inlined
def dot(x, y):
    """Return an inner product, without the cost of a call of BLAS."""
    total = 0.0
    for i in range(x.size):
        total += x[i] * y[i]
    return total


@inlined
def draw_arms(parameter, x, means, rng):
    """Write the features (K, d) and the linear means of a round."""
    for k in range(len(x)):
        for i in range(parameter.size):
            x[k, i] = rng.standard_normal()
        factor = 1 / math.sqrt(dot(x[k], x[k]))
        for i in range(parameter.size):
            x[k, i] *= factor
        means[k] = dot(x[k], parameter)


@inlined
def multiply(matrix, x, out):
    """Write ``matrix x``, and return ``x' matrix x``."""
    for i in range(x.size):
        out[i] = dot(matrix[i], x)
    return dot(x, out)


@inlined
def regress(inverse, theta, x, reward, gain):
    """Add an observation by the formula of Sherman and Morrison. Return the factor by which det(V) grows."""
    growth = 1 + multiply(inverse, x, gain)
    step = (reward - dot(x, theta)) / growth
    for i in range(x.size):
        theta[i] += step * gain[i]
        for j in range(x.size):
            inverse[i, j] -= gain[i] * gain[j] / growth
    return growth


@inlined
def choose_by_width(inverse, theta, alpha, x, scratch):
    """Return the arm of LinUCB."""
    best_arm, best_index = 0, -1e9
    for k in range(len(x)):
        index = dot(x[k], theta) + alpha * math.sqrt(multiply(inverse, x[k], scratch))
        if index > best_index:
            best_arm, best_index = k, index
    return best_arm


@inlined
def factorise(matrix, lower):
    """Write the Cholesky factor, with the reciprocals of its diagonal."""
    for i in range(len(matrix)):
        for j in range(i + 1):
            rest = matrix[i, j]
            for k in range(j):
                rest -= lower[i, k] * lower[j, k]
            lower[i, j] = 1 / math.sqrt(rest) if i == j else rest * lower[j, j]


@inlined
def solve_lower(lower, x, out):
    """Write ``lower^-1 x`` for a result of `factorise`."""
    for i in range(x.size):
        rest = x[i]
        for j in range(i):
            rest -= lower[i, j] * out[j]
        out[i] = rest * lower[i, i]


@inlined
def solve_upper(lower, x):
    """Replace x by ``lower'^-1 x`` for a result of `factorise`."""
    for i in range(x.size - 1, -1, -1):
        for j in range(i + 1, x.size):
            x[i] -= lower[j, i] * x[j]
        x[i] *= lower[i, i]


@compiled
def play_oful(parameter, n_arms, sd, log_t, rng):
    """Play OFUL with the radius from the determinant."""
    d = parameter.size
    x, means = np.empty((n_arms, d)), np.empty(n_arms)
    inverse, theta, scratch = np.eye(d), np.zeros(d), np.empty(d)
    log_det = regret = 0.0

    for _ in range(log_t.size):
        draw_arms(parameter, x, means, rng)
        arm = choose_by_width(inverse, theta, sd * math.sqrt(log_det + 2 * math.log(20)) + 1, x, scratch)
        regret += means.max() - means[arm]
        log_det += math.log(regress(inverse, theta, x[arm], means[arm] + sd * rng.standard_normal(), scratch))
    return regret


@compiled
def play_delayed_linucb(parameter, n_arms, sd, alpha, mean_delay, log_t, rng):
    """Play LinUCB with exponential delays."""
    d = parameter.size
    x, means = np.empty((n_arms, d)), np.empty(n_arms)
    inverse, theta, scratch = np.eye(d), np.zeros(d), np.empty(d)
    latest, earlier = start_queue(log_t.size)
    played, rewards = np.empty((log_t.size, d)), np.empty(log_t.size)
    regret = 0.0

    for t in range(log_t.size):
        draw_arms(parameter, x, means, rng)
        arm = choose_by_width(inverse, theta, alpha, x, scratch)
        regret += means.max() - means[arm]
        for i in range(d):
            played[t, i] = x[arm, i]
        rewards[t] = means[arm] + sd * rng.standard_normal()
        send(latest, earlier, t, t + int(mean_delay * rng.standard_exponential()))

        play = latest[t]
        while play >= 0:
            regress(inverse, theta, played[play], rewards[play], scratch)
            play = earlier[play]
    return regret


@compiled
def play_squarecb(parameter, n_arms, sd, gamma, log_t, rng):
    """Play SquareCB on a ridge regression."""
    d = parameter.size
    x, means, predictions, p = np.empty((n_arms, d)), np.empty(n_arms), np.empty(n_arms), np.empty(n_arms)
    inverse, theta, scratch = np.eye(d), np.zeros(d), np.empty(d)
    regret = 0.0

    for _ in range(log_t.size):
        draw_arms(parameter, x, means, rng)
        for k in range(n_arms):
            predictions[k] = dot(x[k], theta)
        leader = predictions.argmax()
        for k in range(n_arms):
            p[k] = 1 / (n_arms + gamma * (predictions[leader] - predictions[k]))
        p[leader] += 1 - p.sum()

        arm = draw_arm(p, 1.0, rng)
        regret += means.max() - means[arm]
        regress(inverse, theta, x[arm], means[arm] + sd * rng.standard_normal(), scratch)
    return regret


@compiled
def play_logistic_thompson(parameter, n_arms, log_t, rng):
    """Play Thompson sampling with the Laplace approximation. Newton's method stops once it has converged."""
    d = parameter.size
    x, logits, scores = np.empty((n_arms, d)), np.empty(n_arms), np.empty(n_arms)
    hessian, lower, mode, vector = np.eye(d), np.eye(d), np.zeros(d), np.empty(d)
    regret = 0.0

    for _ in range(log_t.size):
        draw_arms(parameter, x, logits, rng)
        for i in range(d):
            vector[i] = rng.standard_normal()
        solve_upper(lower, vector)
        for k in range(n_arms):
            scores[k] = dot(x[k], mode) + dot(x[k], vector)
        arm = scores.argmax()
        mean = 1 / (1 + math.exp(-logits[arm]))
        regret += 1 / (1 + math.exp(-logits.max())) - mean
        reward = rng.random() < mean

        solve_lower(lower, x[arm], vector)
        prediction, square, step, change, p = dot(x[arm], mode), dot(vector, vector), 0.0, 1.0, 0.5
        while abs(change) > 1e-8:
            p = 1 / (1 + math.exp(-prediction - step * square))
            change = (reward - p - step) / (1 + square * p * (1 - p))
            step += change

        solve_upper(lower, vector)
        for i in range(d):
            mode[i] += step * vector[i]
            for j in range(i + 1):
                hessian[i, j] += p * (1 - p) * x[arm, i] * x[arm, j]
        factorise(hessian, lower)
    return regret


@compiled
def play_d_linucb(parameter, n_arms, sd, gamma, log_t, rng):
    """Play discounted LinUCB."""
    d = parameter.size
    x, means, indices = np.empty((n_arms, d)), np.empty(n_arms), np.empty(n_arms)
    gram, second, lower = np.eye(d), np.eye(d), np.eye(d)
    moment, solved, scratch = np.zeros((3, d))
    effective_rounds = regret = 0.0

    for _ in range(log_t.size):
        draw_arms(parameter, x, means, rng)
        beta = 1 + sd * math.sqrt(2 * math.log(20) + d * math.log(1 + effective_rounds / d))
        for k in range(n_arms):
            solve_lower(lower, x[k], solved)
            solve_upper(lower, solved)
            indices[k] = dot(solved, moment) + beta * math.sqrt(multiply(second, solved, scratch))
        arm = indices.argmax()
        regret += means.max() - means[arm]

        reward = means[arm] + sd * rng.standard_normal()
        effective_rounds = gamma**2 * effective_rounds + 1
        for i in range(d):
            moment[i] = gamma * moment[i] + reward * x[arm, i]
            for j in range(d):
                gram[i, j] = gamma * gram[i, j] + x[arm, i] * x[arm, j]
                second[i, j] = gamma**2 * second[i, j] + x[arm, i] * x[arm, j]
            gram[i, i] += 1 - gamma
            second[i, i] += 1 - gamma**2
        factorise(gram, lower)
    return regret


@compiled
def play_kernel_ucb(parameter, n_arms, sd, log_t, rng):
    """Play KernelUCB with the exponential kernel. The chosen arm's solution becomes a row of the packed factor."""
    horizon = log_t.size
    x, means = np.empty((n_arms, parameter.size)), np.empty(n_arms)
    factor, whitened = np.empty(horizon * (horizon + 1) // 2), np.empty(horizon)
    played, solutions = np.empty((horizon, parameter.size)), np.empty((n_arms, horizon))
    regret = 0.0

    for n in range(horizon):
        draw_arms(parameter, x, means, rng)
        for i in range(n):
            row = factor[i * (i + 1) // 2 :]
            for k in range(n_arms):
                similarity = math.exp(-math.sqrt(max(2 - 2 * dot(x[k], played[i]), 0.0)))
                solutions[k, i] = (similarity - dot(row[:i], solutions[k])) * row[i]

        mean = np.array([dot(whitened[:n], solution) for solution in solutions])
        variance = np.array([max(1 - dot(solution[:n], solution), 0.0) for solution in solutions])
        arm = (mean + np.sqrt(variance)).argmax()
        regret += means.max() - means[arm]

        row = factor[n * (n + 1) // 2 :]
        row[:n] = solutions[arm, :n]
        row[n] = 1 / math.sqrt(variance[arm] + 1)
        whitened[n] = (means[arm] + sd * rng.standard_normal() - mean[arm]) * row[n]
        played[n] = x[arm]
    return regret
