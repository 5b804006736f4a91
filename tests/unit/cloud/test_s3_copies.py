"""Copies of the objects at an address: what they contain, how they fail, and that none stays behind."""

import errno
import os
import signal
import subprocess
import sys
import time
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace

import pytest
from botocore.exceptions import ClientError, EndpointConnectionError

from edgetrain.arguments.addresses import call_with_copies, with_copies
from edgetrain.clients.site.mirror import RECORD
from edgetrain.cloud.s3_copies import S3Copies
from edgetrain.common.text.addresses import find_address, with_addresses
from edgetrain.common.text.brevity import Detail
from edgetrain.common.text.paths import from_home, parse_place
from edgetrain.datasets.options import DataOptions
from edgetrain.errors import DataFileInvalid, TransientError, UsageError
from tests.helpers.fakes.buckets import lake

__all__ = ["lake"]  # fixtures


@pytest.fixture
def copies(lake):
    for key in ("data/a.csv", "data/plan=a b/ü?#%20.csv", "data-old/c.csv", "data.csv"):
        lake.put(key, key)
    with closing(S3Copies()) as made:
        yield made


def read(folder):
    return {str(file.relative_to(folder)): file.read_text() for file in folder.rglob("*") if file.is_file()}


def fail(copies, error):
    def refuse(**_):
        raise error

    copies._client.meta.events.register("before-call", refuse)


def refusal(code):
    return ClientError({"Error": {"Code": code, "Message": "No."}}, "ListObjectsV2")


@pytest.mark.parametrize("address", ["s3://lake/data", "s3://lake/data/", "S3A://lake/data", Path("s3://lake/data")])
def test_a_prefix_is_a_private_folder_with_nothing_else_in_it(lake, copies, address):
    for marker in ("data/", "data/empty/", "data/plan=a b", "data/plan=a b_$folder$"):
        lake.put(marker)
    folder = copies.fetch(address)
    assert read(folder) == {"a.csv": "data/a.csv", "plan=a b/ü?#%20.csv": "data/plan=a b/ü?#%20.csv"}
    assert (folder.name, copies.folder.stat().st_mode & 0o777) == ("data", 0o700)
    assert (find_address(folder / "a.csv"), find_address(lake.temporary)) == ("s3://lake/data/a.csv", None)
    named = with_addresses(Detail(f"{folder} and '{folder}/a.csv'"))
    assert (named, type(named)) == ("s3://lake/data and 's3://lake/data/a.csv'", Detail)


def test_an_object_is_a_file_and_a_bucket_a_folder(copies):
    assert copies.fetch("s3://lake/data.csv").read_text() == "data.csv"
    assert len(read(copies.fetch("s3://lake"))) == 4


def test_all_pages_of_a_listing_are_copied(lake, copies):
    def shorten(params, **_):
        params["MaxKeys"] = 1

    copies._client.meta.events.register("provide-client-params.s3.ListObjectsV2", shorten)
    assert len(read(copies.fetch("s3://lake"))) == 4


def test_addresses_lie_in_each_other_as_local_paths_would(lake, copies):
    lake.put("data/data.yaml", "names: [a]")
    options = DataOptions(yolo="s3://lake/data/data.yaml", public_test="s3://lake/data/a.csv")
    cells = {"page": "https://example.org"}
    found = with_copies({"data": options, "rows": cells, "test": ["here", "s3://lake/data.csv"]}, copies)
    assert found["data"].yolo.with_name("a.csv") == found["data"].public_test
    assert (found["rows"], found["test"][0], found["test"][1].read_text()) == (cells, "here", "data.csv")
    assert with_copies({"data": {"north": "s3://lake/data-old"}}, copies)["data"]["north"].is_dir()


def test_a_copy_lasts_as_long_as_the_iterator_that_reads_it(lake):
    def predict_in_batches(task, rows):
        yield task, rows.read_text()

    lake.put("a.csv", "rows")
    batches = call_with_copies(predict_in_batches, ["s3://no/data", "s3://lake/a.csv"], {})
    assert ([*batches], lake.list_copies()) == ([("s3://no/data", "rows")], [])


def test_the_notes_of_a_result_name_the_address(lake):
    def predict(rows):
        return SimpleNamespace(notes=(f"{rows} has gaps",))

    lake.put("a.csv", "rows")
    assert call_with_copies(predict, ["s3://lake/a.csv"], {}).notes == ("s3://lake/a.csv has gaps",)


@pytest.mark.parametrize(
    ("key", "address", "message"),
    [
        ("x", "s3://lake/dat", "s3://lake/dat has no objects"),
        ("empty/", "s3://lake/empty/", "has no objects"),
        ("x", "s3://lake/data/*.csv", "without wildcards"),
        ("x", "s3://other/data", r"s3://other/data cannot be read \(NoSuchBucket.*an existing bucket"),
        ("x", "s3://lake/../x", "is not valid"),
        ("x", "s3://lake//data", "is not valid"),
        ("x", "s3://../x", "is not valid"),
        ("x", "s3://", "is not valid"),
        ("x", "gs://lake/data", "^gs:// addresses are not read"),
        ("x", "https://me:secret@example.org/a.csv", "^https:// addresses are not read(?!.*secret)"),
        ("data/../../../../out.csv", "s3://lake/data", "rename the object"),
        ("data//out.csv", "s3://lake/data", "rename the object"),
        ("data/a.csv/b.csv", "s3://lake/data", "rename one of them"),
    ],
)
def test_what_cannot_be_copied_is_refused_before_any_file_is_written(lake, copies, key, address, message):
    lake.put(key, "x")
    with pytest.raises(UsageError, match=message):
        copies.fetch(address)
    assert {Path(name).name for name in read(lake.temporary)} <= {RECORD}


def test_archived_objects_have_to_be_restored(lake, copies):
    lake.put("data/cold.csv", "x", StorageClass="GLACIER")
    with pytest.raises(DataFileInvalid, match=r"InvalidObjectState.*restore-object"):
        copies.fetch("s3://lake/data")


@pytest.mark.parametrize(
    ("error", "kind", "message"),
    [
        (refusal("AccessDenied"), DataFileInvalid, "AccessDenied.*s3:ListBucket and s3:GetObject"),
        (refusal("ExpiredToken"), DataFileInvalid, "AWS rejects the credentials: ExpiredToken: export new keys"),
        (EndpointConnectionError(endpoint_url="there"), TransientError, "check the connection"),
        (OSError(errno.ENOSPC, "No space left on device"), DataFileInvalid, "No space left.*set TMPDIR"),
    ],
)
def test_a_failure_has_its_cause_and_its_remedy(copies, error, kind, message):
    fail(copies, error)
    with pytest.raises(kind, match=f"^s3://lake/data .*{message}"):
        copies.fetch("s3://lake/data")


def test_missing_credentials_and_those_of_the_embedded_cloud(copies, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setenv("AWS_ACCESS_KEY_ID", "edgetrain")
        with pytest.raises(UsageError, match="those of `edgetrain env`"):
            copies.fetch("s3://lake/data")
        patch.delenv("AWS_ACCESS_KEY_ID")
        patch.setattr("botocore.session.Session.get_credentials", lambda _: None)
        with pytest.raises(DataFileInvalid, match="no AWS credentials found: run `aws login`"):
            copies.fetch("s3://lake/data")


def test_a_followed_copy_gets_only_the_changes_and_has_the_same_times_after_a_new_start(lake, copies):
    folder = copies.follow("s3://lake/data", is_examples=True)
    lake.put("data/b.csv", "new")
    lake.delete("data/plan=a b/ü?#%20.csv")
    fetched = []
    copies._client.meta.events.register("before-call.s3.GetObject", lambda params, **_: fetched.append(params["url"]))
    assert (copies.refresh(), read(folder), len(fetched)) == ([], {"a.csv": "data/a.csv", "b.csv": "new"}, 1)
    before = (folder / "b.csv").stat().st_mtime_ns
    lake.put("data/b.csv", "NEW")
    copies.refresh()
    again = copies.follow("s3://lake/data", is_examples=True)
    assert before != (folder / "b.csv").stat().st_mtime_ns == (again / "b.csv").stat().st_mtime_ns


@pytest.mark.parametrize(("code", "left"), [("AccessDenied", 0), ("NoSuchBucket", 0), ("SlowDown", 2)])
def test_examples_that_may_be_withdrawn_are_not_kept(copies, code, left):
    examples = copies.follow("s3://lake/data", is_examples=True)
    inputs = copies.follow("s3://lake/data-old", is_examples=False)
    fail(copies, refusal(code))
    assert [code in problem for problem in copies.refresh()] == [True, True]
    assert (len(read(examples)), len(read(inputs))) == (left, 1)


def test_a_new_copy_removes_abandoned_ones_and_none_that_is_in_use(lake, copies):
    first = copies.fetch("s3://lake/data")
    (lake.temporary / f"edgetrain-s3-{'0' * 32}" / "0").mkdir(parents=True)
    with closing(S3Copies()) as other:
        other.fetch("s3://lake/data")
    assert (lake.list_copies(), len(read(first))) == ([copies.folder], 2)


def test_the_copies_of_a_killed_process_are_deleted(tmp_path):
    program = (
        "import os; from edgetrain.cloud.s3_copies import S3Copies; copies = S3Copies(); "
        "(copies.folder / 'a.csv').touch(); os.kill(os.getpid(), 9)"
    )
    killed = subprocess.run([sys.executable, "-c", program], env=os.environ | {"TMPDIR": str(tmp_path)}, check=False)
    assert killed.returncode == -signal.SIGKILL
    for _ in range(3000):
        if not any(tmp_path.iterdir()):
            break
        time.sleep(0.01)
    assert [*tmp_path.iterdir()] == []


def test_an_address_never_becomes_a_local_folder_unless_there_is_one(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for address in ("s3://lake/out", Path("s3://lake/out")):
        with pytest.raises(UsageError, match=r"an address \(s3://\)"):
            from_home(address)
    Path("monday:").mkdir()
    assert parse_place("monday:/a.csv") == Path("monday:/a.csv")


@pytest.mark.parametrize(
    ("log", "name"),
    [("_delta_log/0.json", "Delta"), (".hoodie/hoodie.properties", "Hudi"), ("metadata/v1.metadata.json", "Iceberg")],
)
@pytest.mark.parametrize("part", ["data", "data/shop=north/", "data/shop=north/old.parquet"])
def test_a_part_of_a_table_with_a_log_is_refused(lake, copies, log, name, part):
    for table in ("sales", "plain"):
        lake.put(f"{table}/data/shop=north/old.parquet", "rows")
    lake.put(f"sales/{log}", "log")
    lake.put("plain/metadata/about.json", "no log")
    with pytest.raises(DataFileInvalid, match=rf"a part of an? {name} table.*whole table, at sales/"):
        copies.fetch(f"s3://lake/sales/{part}")
    assert copies.fetch(f"s3://lake/plain/{part}").exists()
    assert len(read(copies.fetch("s3://lake/sales"))) == 2
