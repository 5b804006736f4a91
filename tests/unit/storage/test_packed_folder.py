"""Small objects of data sets are in one file, and behave as any others."""

from edgetrain import keys
from edgetrain.storage.base import sha256_of
from edgetrain.storage.packed_folder import PACKED_BYTES, PackedFolder


def test_another_process_reads_all_objects_once_the_index_is_stored(tmp_path):
    store = PackedFolder(tmp_path / "data")
    bodies = {keys.client_data("t", "d", f"c{number}"): bytes([number % 256]) * 9 for number in range(1500)}
    bodies[keys.client_data("t", "d", "large")] = bytes(PACKED_BYTES + 1)
    bodies[keys.client_test_data("t", "d", "c0")] = b"test"
    bodies[keys.dataset_index("t", "d")] = b"{}"
    written = {key: store.put_once(key, body).stored for key, body in bodies.items()}
    other = PackedFolder(tmp_path / "data")
    assert list(other.keys(keys.dataset_prefix("t", "d"))) == sorted(bodies)
    for key in sorted(bodies)[::100] + list(bodies)[-3:]:
        assert (other.get(key), b"".join(other.pieces(key)), other.find(key)) == (
            bodies[key],
            bodies[key],
            written[key],
        )
        assert sha256_of(other.open(key, version_id="1", size=len(bodies[key]))) == written[key].sha256
    assert sum(path.is_file() for path in tmp_path.rglob("*")) == 3


def test_a_packed_object_is_written_once(tmp_path):
    store = PackedFolder(tmp_path / "data")
    key = keys.client_data("t", "d", "c")
    assert store.find(key) is None
    first = store.put_once(key, b"one")
    second = store.put_once(key, b"two")
    assert (first.created, second.created, second.stored, store.get(key)) == (True, False, first.stored, b"one")
