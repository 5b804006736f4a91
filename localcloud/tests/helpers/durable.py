"""S3 and DynamoDB on a data directory, with crashes at any step."""

import sqlite3
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from localcloud.cloudformation import CloudFormationApi, Incarnations, StackKeeper
from localcloud.cloudformation.custom.provider import Ask
from localcloud.cognito import cognito_apis
from localcloud.cognito.pools import count_people
from localcloud.data_kinds import data_kinds
from localcloud.durable import Files, Store
from localcloud.dynamodb import DynamoDbApi
from localcloud.front import Front
from localcloud.http_api import HttpApiControl
from localcloud.iam.authoriser import Authoriser
from localcloud.iam.composed import Iam
from localcloud.loopback import Loopback
from localcloud.moto_app import MotoApplication
from localcloud.moto_keeping import MotoKeeper, backends, reset
from localcloud.s3 import S3Api
from localcloud.wsgi import Environ, StartResponse


class ProcessEnded(Exception):
    """The simulated process has ended; nothing is written after this."""


@dataclass
class RecordingFiles(Files):
    """Records every step, and ends the process instead of one of them: before it, or during a write."""

    ends_at: int | None = None
    steps: list[tuple[str, str]] = field(default_factory=list)

    def _step(self, name: str, path: str) -> None:
        if self.ends_at is not None and len(self.steps) >= self.ends_at:
            raise ProcessEnded
        self.steps.append((name, path))

    def write(self, handle: int, piece: bytes) -> None:
        try:
            self._step("write", "")
        except ProcessEnded:
            super().write(handle, piece[: len(piece) // 2])
            raise
        super().write(handle, piece)

    def sync(self, path: Path) -> None:
        self._step("sync", path.name)
        super().sync(path)

    def replace(self, source: Path, target: Path) -> None:
        self._step("replace", f"{source.name} {target.name}")
        super().replace(source, target)

    def sync_folder(self, folder: Path) -> None:
        self._step("sync_folder", folder.name)
        super().sync_folder(folder)

    def unlink(self, path: Path) -> None:
        self._step("unlink", path.name)
        super().unlink(path)

    def commit(self, database: sqlite3.Connection) -> None:
        self._step("commit", "")
        super().commit(database)


class Latest:
    """The current process's application. Clients are shared, because creating them takes longer than all requests."""

    front: Front

    def __call__(self, environ: Environ, start_response: StartResponse) -> Iterable[bytes]:
        return self.front(environ, start_response)


LATEST: Final = Latest()
CLIENTS: Final = Loopback(LATEST)


def forget() -> None:
    """Start a process with empty back ends of moto."""
    for name in backends():
        reset(name)


class Data:
    """S3, DynamoDB, user pools and stacks of one process, with the data that earlier processes left in the folder."""

    def __init__(
        self,
        folder: Path,
        files: Files | None = None,
        localise: Callable[[Any], Any] = lambda value: value,
        connect: Callable[[Authoriser], Ask | None] = lambda _: None,
    ) -> None:
        """`connect` returns what sends the requests of custom resources."""
        forget()
        self.folder = folder
        self.files = files or Files()
        self.store = Store(folder, self.files)
        moto = MotoApplication()
        s3 = S3Api(moto, folder / "objects", self.store)
        dynamodb = DynamoDbApi(moto, self.store)
        keeper = MotoKeeper(self.store, s3.blobs)
        authoriser = Iam(lambda token: None).authoriser
        front = LATEST.front = Front(moto, b"{}", authoriser, keeper)
        front.serve("s3", s3)
        front.serve("dynamodb", dynamodb)
        front.serve("apigateway", HttpApiControl(moto, self.store))
        front.serve("cognito-idp", cognito_apis(moto, CLIENTS)[0])
        self.formation = CloudFormationApi(
            CLIENTS,
            Incarnations(folder / "incarnations.json"),
            s3.read,
            localise,
            keeper=StackKeeper(self.store, data_kinds(CLIENTS), keeper),
            take_role=lambda arn: authoriser.role_of_service(arn, "cloudformation.amazonaws.com", "stack"),
            ask=connect(authoriser),
        )
        front.serve("cloudformation", self.formation)
        keeper.restore()
        self.came_back = (s3.restore(), dynamodb.restore())
        self.people = count_people()
        self.stacks = self.formation.restore()
        self.s3: Any = CLIENTS.client("s3")
        self.dynamodb: Any = CLIENTS.client("dynamodb")

    def again(self, localise: Callable[[Any], Any] = lambda value: value) -> "Data":
        """Start the next process on the same folder.

        The current one has written nothing that it did not acknowledge.
        """
        return Data(self.folder, localise=localise)

    @staticmethod
    def client(service: str) -> Any:
        return CLIENTS.client(service)

    def bodies(self) -> int:
        return sum(1 for path in (self.folder / "objects").rglob("*") if path.is_file())

    def make_table(self, name: str = "t") -> None:
        self.dynamodb.create_table(
            TableName=name,
            KeySchema=[{"AttributeName": "pk", "KeyType": "HASH"}, {"AttributeName": "n", "KeyType": "RANGE"}],
            AttributeDefinitions=[
                {"AttributeName": "pk", "AttributeType": "S"},
                {"AttributeName": "n", "AttributeType": "N"},
            ],
            BillingMode="PAY_PER_REQUEST",
        )

    def items(self, name: str = "t") -> list[dict[str, Any]]:
        found = self.dynamodb.scan(TableName=name)["Items"]
        return sorted(found, key=lambda item: (item["pk"]["S"], float(item["n"]["N"])))
