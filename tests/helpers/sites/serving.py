"""Let sites on servers work in this process."""

import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import edgetrain


def while_serving(sites: Sequence[edgetrain.Site], call: Callable):
    """Return the result of a call, during which the sites do their work."""
    with ThreadPoolExecutor(1) as pool:
        result = pool.submit(call)
        while not result.done():
            for site in sites:
                site.serve(once=True)
            time.sleep(0.1)
        return result.result()


def join_with_trainer(
    operator: edgetrain.Deployment, cloud: Path, name: str, task: str, **settings: str
) -> edgetrain.Site:
    """Let a site with the data in `name`/data approve a trainer's file and join. `settings` replace those of its new policy."""
    policy, invitation = Path(name, "site.toml"), operator.sites.invite(name, task=task, server=True)
    edgetrain.new_site(invitation, Path(name, "data").absolute(), policy, epsilon=False, data_dir=cloud, progress=False)
    changed = {name: f"{name} = {value}" for name, value in settings.items()} | {
        "min_steps": 'min_steps = 1\norder = "trainer"'
    }
    lines = policy.read_text().replace("# trainers", "trainers").splitlines()
    policy.write_text("\n".join(changed.get(line.partition(" ")[0], line) for line in lines))
    site = edgetrain.open_site(policy, data_dir=cloud, progress=False)
    site.join()
    return site
