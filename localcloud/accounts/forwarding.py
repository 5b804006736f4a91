"""Forward requests for functions and buckets of other accounts to the processes of these accounts.

The caller's account authenticates the request, and adds headers with the caller's identity and policies. The account
that owns the resource then decides whether to allow it. A function's owner is in its ARN. A bucket's name does not show
its owner, so the other accounts are asked in turn.

Each account of an embedded cloud is a separate process with its own data directory. The *first* account always exists,
and its directory contains those of the others. A `Place` is an account with its region, and `ACCOUNT` is this
process's. The *front* (`front.py`) receives all HTTP requests, and asks `Forwarder.answer` whether one is for another
account. `cloud.py` creates the forwarder, and serves `OwnBuckets`.
"""

import logging
import re
from pathlib import Path
from typing import Final
from urllib.parse import quote

from urllib3 import PoolManager, Timeout
from urllib3.exceptions import HTTPError

from localcloud.accounts.folders import additional_folders, first_folder, folder_of, is_further, place_in
from localcloud.accounts.regions import Regions
from localcloud.functions import InvocationError
from localcloud.iam import refusals
from localcloud.iam.acting import AUTHORISED, Caller
from localcloud.iam.authoriser import Authoriser, denial
from localcloud.iam.credentials import TOKEN, Rejected
from localcloud.iam.evaluator import RESOURCE, not_allowed_by
from localcloud.iam.forwarded import HEADER, headers_for, is_forwarded
from localcloud.iam.requests import function_place, invocation_need
from localcloud.identity import region_of
from localcloud.lambda_api import error_reply, unreachable
from localcloud.place import ACCOUNT, FIRST, Place
from localcloud.running import RunningCloud, status
from localcloud.s3 import objects
from localcloud.s3.addressing import address_of, use_path_style
from localcloud.s3.errors import S3Error
from localcloud.wsgi import Reply, Request

logger = logging.getLogger(__name__)

#: The path at which an account answers whether it has a bucket.
BUCKETS: Final = "/_localcloud/buckets/"
#: The beginning of a path in Lambda's API: the API's date, and the function's name or ARN.
FUNCTION: Final = re.compile(r"/[\d-]+/functions/(?P<function>[^/]+)")
#: Headers that belong to one connection, or that identify the caller to its own account.
NOT_FORWARDED: Final = frozenset({"connection", "keep-alive", "transfer-encoding", "expect", TOKEN, HEADER})
#: Headers of the owner's response that are dropped, because they belong to that connection or server.
NOT_RETURNED: Final = frozenset({"connection", "keep-alive", "transfer-encoding", "date", "server"})
#: The time-outs in seconds for a forwarded request. A function may take any time to answer, because invocations wait
#: for a free processor.
CALLING: Final = Timeout(connect=5, read=None)
#: The time-out for asking an account whether it has a bucket.
ASKING: Final = Timeout(total=10)
#: The most accounts, and the most connections to each, that are kept open for reuse.
CONNECTIONS: Final = 32


class OwnBuckets:
    """Answers other accounts whether this one has a bucket: 204 or 404."""

    def answer(self, request: Request) -> Reply:
        return Reply(204) if _is_here(request.path.removeprefix(BUCKETS)) else Reply.of(404, b"", "text/plain")


class Forwarder:
    """Implements `front.Others` for the account with this data directory."""

    def __init__(self, data_dir: Path, authoriser: Authoriser, regions: Regions) -> None:
        """`authoriser` identifies callers and checks their policies. `regions` knows this account's enabled regions."""
        self._own = data_dir
        self._first = first_folder(data_dir)
        self._authoriser = authoriser
        self._regions = regions
        self._connections = PoolManager(num_pools=CONNECTIONS, maxsize=CONNECTIONS, retries=False)

    def answer(self, service: str, request: Request) -> Reply | None:
        """Return the response to a request for another account's resource, or None if it is for this account."""
        # A request that was forwarded to this account is never passed on again.
        if service not in {"lambda", "s3"} or is_forwarded(request):
            return None
        return self._answer_for_function(request) if service == "lambda" else self._answer_for_bucket(request)

    # --- Lambda

    def _answer_for_function(self, request: Request) -> Reply | None:
        """Forward or refuse a request for another account's function. Return None for any other request."""
        named = FUNCTION.match(request.path)
        region = region_of(request)
        place = None if named is None else function_place(named["function"], region)
        if named is None or place is None or place.account == ACCOUNT:
            return None
        # This keeps the body in memory, so it can be forwarded later, and a refusal leaves nothing unread.
        request.body()
        # In a region that the account has not enabled, its credentials are unknown.
        if not self._regions.is_enabled(region):
            return refusals.reply("lambda", request, refusals.unknown_key())
        # A function can be called only through the endpoint of its own region.
        if place.region != region:
            return error_reply(unreachable(place.region, region))
        # This checks the caller's own policies, and stores the caller with the request. The owner checks the
        # function's.
        if (refusal := self._authoriser.refuse("lambda", request)) is not None:
            return refusal
        caller: Caller = request.environ[AUTHORISED].caller
        folder = folder_of(self._first, place.account)
        if not _has_account(folder, place):  # AWS does not reveal what another account lacks
            need = invocation_need(named["function"], region=region)
            message = denial(caller, need, not_allowed_by(RESOURCE, need.action))
            return refusals.reply("lambda", request, refusals.access_denied(message))
        # `status` returns None if the account's process is not running.
        owner = status(folder)
        reply = None if owner is None else self._forward(owner, "lambda", request, caller)
        return reply or error_reply(InvocationError("ResourceNotFoundException", 404, _not_running(place.account)))

    # --- S3

    def _answer_for_bucket(self, request: Request) -> Reply | None:
        """Forward or refuse a request for another account's bucket. Return None if no other account has it."""
        address = address_of(use_path_style(request))
        owner = None if not address.bucket or _is_here(address.bucket) else self._find_bucket_owner(address.bucket)
        if owner is None:
            return None
        request.body()  # as for a function above
        # The caller is only identified here. The owner evaluates both the caller's policies and the bucket's.
        try:
            caller = self._authoriser.caller_of(request)
        except Rejected as rejected:
            return refusals.reply("s3", request, rejected.refusal)
        # A PUT without a key or a query is CreateBucket. Names of buckets are unique among all accounts.
        if request.method == "PUT" and not address.key and not request.query:
            return S3Error(409, "BucketAlreadyExists", "The requested bucket name is not available.").reply(request)
        if not caller.principal.is_anonymous and not self._regions.is_enabled(owner.region):
            return refusals.reply("s3", request, refusals.unknown_key())
        reply = self._forward(owner, "s3", request, caller)
        return reply or S3Error(404, "NoSuchBucket", _not_running(owner.account)).reply(request)

    def _find_bucket_owner(self, bucket: str) -> RunningCloud | None:
        """Return the running account that has a bucket, or None."""
        for folder in (self._first, *additional_folders(self._first)):
            other = None if folder == self._own else status(folder)
            if other is None:
                continue
            try:
                url = f"{other.endpoint}{BUCKETS}{quote(bucket, safe='')}"
                if self._connections.request("GET", url, timeout=ASKING).status == 204:
                    return other
            except HTTPError as error:
                logger.warning("account %s did not answer whether it has bucket %s: %s", other.account, bucket, error)
        return None

    def _forward(self, owner: RunningCloud, service: str, request: Request, caller: Caller) -> Reply | None:
        """Send the request to the resource's owner, and return its response, or None if it does not answer."""
        headers = {name: value for name, value in request.headers("").items() if name not in NOT_FORWARDED}
        # WSGI keeps the content type apart from the other headers.
        if kind := request.header("content-type"):
            headers["content-type"] = kind
        query = request.environ.get("QUERY_STRING")
        try:
            answer = self._connections.connection_from_url(owner.endpoint).urlopen(
                request.method,
                f"{request.encoded_path}?{query}" if query else request.encoded_path,
                body=request.body() or None,
                headers=headers | headers_for(caller, service, owner.region),
                redirect=False,
                decode_content=False,
                timeout=CALLING,
            )
        except HTTPError as error:
            logger.warning("account %s did not answer %s %s: %s", owner.account, request.method, request.path, error)
            return None
        # The headers' bytes are UTF-8, but were read as Latin-1. `Reply` would otherwise encode them a second time.
        returned = {
            name: value.encode("latin-1").decode("utf-8", "replace")
            for name, value in answer.headers.items()
            if name.lower() not in NOT_RETURNED
        }
        return Reply(answer.status, returned, [answer.data] if answer.data else ())


def _is_here(bucket: str) -> bool:
    """Return whether this account has a bucket of this name."""
    return bucket in objects.backend().buckets


def _has_account(folder: Path, place: Place) -> bool:
    """Return whether the cloud has this account, in this region. `folder` is where its data directory would be."""
    return place == FIRST or (is_further(folder) and place_in(folder) == place)


def _not_running(account: str) -> str:
    return f"Account {account} of the embedded cloud is not running"
