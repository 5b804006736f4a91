"""Small helpers that know nothing of training: archives, caches, keys, locks, proxies, metrics."""
