"""Find users of a pool by a sign-in name or by their identity, without examining every user.

A user can sign in with the user name, or with an attribute such as a verified e-mail address. Each of these, and the
user's `sub`, is an *entry* of the index. moto changes its users without notice, so the index adds new users at each
lookup, and drops an entry that no longer fits its user.

moto is the library that emulates Cognito, and `pool` and `user` are its objects. A user's *identity* is the `sub`,
which moto calls `id`. A pool's `settings` are the parameters of CreateUserPool.
"""

import threading
from collections.abc import Hashable, Iterator, Mapping
from typing import Any, Final
from weakref import WeakKeyDictionary, WeakValueDictionary


class Names:
    """An index of a pool's users. An entry may be out of date, so it is compared with the user on lookup."""

    def __init__(self, settings: Mapping[str, Any]) -> None:
        self._settings = settings
        self._is_sensitive = settings.get("UsernameConfiguration", {}).get("CaseSensitive", True)
        # User name -> the record that was indexed. A user who was deleted and created again has another record.
        self._entered: WeakValueDictionary[str, Any] = WeakValueDictionary()
        # Entry -> the names of the users who had it. The inner dictionary is a set that keeps its order.
        self._usernames: dict[Hashable, dict[str, None]] = {}

    def find(self, users: Mapping[str, Any], entry: Hashable) -> Any:
        """Return the user with an entry, or None. `users` are the pool's users by user name, in order of creation."""
        # This walks back to the newest user that is indexed. Another thread may delete users meanwhile, so the names
        # are copied first, and a user may be None.
        new = []
        for username in reversed(list(users)):  # new users are at the end
            user = users.get(username)
            if user is not None and self._entered.get(username) is user:
                break
            new.append(user)
        for user in filter(None, reversed(new)):
            self.enter(user)
        for username in list(self._usernames.get(entry, ())):
            user = users.get(username)
            if user is not None and entry in self._entries(user):
                return user
            del self._usernames[entry][username]
        return None

    def enter(self, user: Any) -> None:
        """Add a user who is new, or whose attributes have changed."""
        self._entered[user.username] = user
        for entry in self._entries(user):
            self._usernames.setdefault(entry, {})[user.username] = None

    def as_compared(self, name: str) -> str:
        """Return a name in the form in which this pool compares names."""
        return name if self._is_sensitive else name.casefold()

    def _entries(self, user: Any) -> Iterator[Hashable]:
        """Yield a user's entries: the identity, the user name, and the attributes that the pool accepts as names."""
        # This is one entry. As a tuple, it cannot equal any sign-in name.
        yield "sub", user.id
        yield self.as_compared(str(user.username))
        known = user.attribute_lookup
        for attribute in self._settings.get("UsernameAttributes") or ():
            if attribute in known:
                yield self.as_compared(str(known[attribute]))
        for alias in self._settings.get("AliasAttributes") or ():
            # `preferred_username` is an alias without being verified.
            verified = known.get(f"{alias}_verified", alias == "preferred_username")
            if alias in known and str(verified).lower() == "true":
                yield self.as_compared(str(known[alias]))


#: Global to the process, as moto's pools are.
_known: Final[WeakKeyDictionary[Any, Names]] = WeakKeyDictionary()
_lock: Final = threading.Lock()


def _names(pool: Any) -> Names:
    if pool not in _known:
        _known[pool] = Names(pool.extended_config)
    return _known[pool]


def find_user(pool: Any, name: str) -> Any:
    """Return the user with a name, or None. The pool's settings determine letter case and which attributes are names.

    An e-mail address is a name once it is verified.
    """
    with _lock:
        return _names(pool).find(pool.users, _names(pool).as_compared(name))


def user_by_sub(pool: Any, sub: str) -> Any:
    """Return the user with an identity, or None if there is none or the user may not sign in."""
    with _lock:
        user = _names(pool).find(pool.users, ("sub", sub))
    return user if user is not None and user.enabled else None


def note_new_attributes(pool: Any, username: str) -> None:
    """Update the index after a change of a user's attributes. `pool` is None if the request did not name the user."""
    with _lock:
        if pool is None:
            # It is unknown whose attributes have changed, so all indexes are built again at their next lookup.
            _known.clear()
        elif username in pool.users:
            _names(pool).enter(pool.users[username])
