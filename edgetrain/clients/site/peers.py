"""The courier's part in masking results among peers (ADR 26).

Each pair of peers derives a shared seed from their keys and from the *context*, a hash of the work. The masks from
these seeds cancel in the sum over all peers, so the operator learns only that sum. The same context gives the same
masks, and two different results under one mask would reveal their difference. So the site records for ever which result
the masks of each context have covered.

The *courier* is the part of a site that talks to the operator's API, and `store` is the site's own storage. *Peers* are
the other sites whose public keys the owner has pinned in the site's `policy`. An *order* describes one piece of work,
and its `terms` are what the operator asks of all sites. A result has an update, a *tally* (the counts behind metrics),
or both.
"""

import hashlib
import json

from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey

from edgetrain.clients.shared import layout
from edgetrain.clients.shared.audit import AuditLog
from edgetrain.clients.shared.handing_over import hash_program
from edgetrain.clients.shared.rules import draws_noise
from edgetrain.common.x25519 import public_text
from edgetrain.contracts import AuditRecord, ModelOrder, PeerMasks, SiteOrder, SiteOutput, SitePolicy
from edgetrain.contracts.privacy.peers import group_hash
from edgetrain.errors import DataInvalid, ObjectNotFound, WorkRefused
from edgetrain.federated.masking.peers import derive_pairwise_seeds
from edgetrain.storage.base import ObjectStore


def public_key(store: ObjectStore) -> str:
    """Return the site's public key for its peers. The key is created when it is first needed."""
    return public_text(_private_key(store))


def renew_key(store: ObjectStore, policy: SitePolicy) -> str:
    """Replace the site's key, and return the new public one. The old one is deleted, so it cannot be stolen later."""
    store.delete(list(store.versions(layout.PEER_KEY_FILE)))
    key = public_key(store)
    AuditLog(store).append(AuditRecord(event="renewed", policy=policy.sha256, reason=f"the key for peers is now {key}"))
    return key


def with_seeds(store: ObjectStore, policy: SitePolicy, order: SiteOrder) -> SiteOrder:
    """Return the order with the seeds of its masks, if it is masked against peers.

    Its result is then named by the context, so that a new ticket for the same work finds the stored result.

    Raises:
        WorkRefused: the work is for other keys.
    """
    masks = order.terms.masks
    if not isinstance(masks, PeerMasks):
        return order
    key = _private_key(store)
    if public_text(key) in policy.peers.values():
        raise WorkRefused("peers has this site's own key: pin the key of each partner", code="masks")
    group = group_hash({**policy.peers, order.site: public_text(key)})
    if masks.peers != group:
        raise WorkRefused(
            "the work is for other keys than those in peers: compare `edgetrain site peers` with your partners; "
            "after a change of keys, the operator has to start a new run",
            code="masks",
        )
    # The step that makes a personal model is left out of the context. It sends nothing, and a peer without the feature
    # `personal` gets terms without it, but has to derive the same masks.
    # That step is part of `alone`, which says how a site repeats the run's training with only its own data.
    terms = order.terms.model_copy(update={"alone": order.terms.alone and order.terms.alone.drop_local_step()})
    parts = [group, terms.model_dump(mode="json"), *_chosen(store, order.model)]
    context = hashlib.sha256(json.dumps(parts, sort_keys=True).encode()).hexdigest()
    return order.model_copy(
        update={"result": context, "peers": derive_pairwise_seeds(key, order.site, policy.peers, context)}
    )


def check_repeatable(store: ObjectStore, policy: SitePolicy, order: SiteOrder) -> None:
    """Raise `WorkRefused` before the work if its masks were used for a noisy result that is no longer stored.

    The noise cannot be drawn again, so `use_masks` would refuse the new result.
    """
    if order.peers is None or not draws_noise(policy, order):
        return
    if store.find(layout.used_masks(order.peers.context)) and not store.find(layout.output(order.result)):
        raise _used()


def use_masks(store: ObjectStore, order: SiteOrder, output: SiteOutput) -> None:
    """Record which result an order's masks cover, before that result is sent.

    Raises:
        WorkRefused: they already cover another one.
    """
    update = output.update
    tally = output.result.tally
    if order.peers is None or (update is None and tally is None):
        return
    covered = [
        None if update is None else update.sha256,
        tally and "".join(filter(None, (tally.numbers, tally.omissions, tally.supplement, tally.histogram))),
    ]
    key = layout.used_masks(order.peers.context)
    digest = hashlib.sha256(json.dumps(covered).encode()).hexdigest()
    # The first result claims the masks. The same result may be sent again.
    if not store.put_once(key, digest.encode()).created and store.get(key) != digest.encode():
        raise _used()
    # A later ticket continues from this update, and `_chosen` then needs its context.
    if update is not None and order.model is not None and order.model.terms.settings.has_state:
        store.put_once(layout.masked_update(update.sha256), order.peers.context.encode())


def _chosen(store: ObjectStore, model: ModelOrder | None) -> list[object]:
    """Return the parts of the context that describe work with a model.

    The context must be the same at all peers. Each has its own last update, so the context of that update stands for
    it.
    """
    if model is None:
        return []
    try:
        last = None if model.last_update is None else store.get(layout.masked_update(model.last_update.sha256)).decode()
    except ObjectNotFound as error:
        raise WorkRefused("the ticket continues from an update that this site has not sent", code="task") from error
    # These are the strategy's code, and the model with which the run began.
    files = [None if file is None else file.sha256 for file in (model.strategy, model.first)]
    return [model.terms.model_dump(mode="json"), hash_program(model), model.weights_sha256, *files, last]


def _private_key(store: ObjectStore) -> X25519PrivateKey:
    try:
        body = store.get(layout.PEER_KEY_FILE)
    except ObjectNotFound:
        store.put_once(layout.PEER_KEY_FILE, X25519PrivateKey.generate().private_bytes_raw())
        # The key is read back, because another process may have written its key first.
        body = store.get(layout.PEER_KEY_FILE)
    try:
        return X25519PrivateKey.from_private_bytes(body)
    except ValueError as error:
        raise DataInvalid(
            f"{layout.PEER_KEY_FILE} is damaged: restore it, or run `edgetrain site key --renew`"
        ) from error


def _used() -> WorkRefused:
    return WorkRefused(
        "the masks of this work have covered a result that is no longer stored, and a new one differs: "
        "ask the operator for a new run",
        code="repeated",
    )
