"""Read a training job's output from CloudWatch Logs."""

from edgetrain.runs.trainings import _new_lines


class Logs:
    """Pages of log lines. CloudWatch may return an empty page in between, and the last page repeats the given token."""

    pages = (["one\n"], [], ["two", "three"])

    def get_log_events(self, *, nextToken="0", **_):  # noqa: N803 (boto3's)
        at = int(nextToken)
        lines = self.pages[at] if at < len(self.pages) else []
        following = str(min(at + 1, len(self.pages)))
        return {"events": [{"message": line} for line in lines], "nextForwardToken": following}


def test_an_empty_page_is_not_the_end():
    ends = []

    def read():
        ends.append((yield from _new_lines(Logs(), "stream", {})))

    assert list(read()) == ["one", "two", "three"]
    assert ends == [{"nextToken": "3"}]
