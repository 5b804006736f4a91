"""AWS list prices in US dollars: one region, one date, no free tier, no discount.

The prices of Lambda, Step Functions, DynamoDB and S3 were compared with public copies of the pages below,
SageMaker's hourly prices and those of logs and traces were not.
Prices change and differ between regions: check the pages before you decide by these figures.

Plans, reports and the cost limits of runs and schedules estimate their dollars from these constants. Nothing asks AWS
for prices.
"""

from dataclasses import dataclass
from typing import Final

REGION: Final = "us-east-1"
#: Date of this table (ISO 8601).
DATE: Final = "2026-11-25"


@dataclass(frozen=True)
class Price:
    """A price: `per` units cost `dollars`. `unit` is the unit's name, and `source` the URL of AWS's price page."""

    dollars: float
    per: int
    unit: str
    source: str

    def of(self, amount: float) -> float:
        """Return the price of `amount` units in dollars."""
        return amount * self.dollars / self.per


_LAMBDA: Final = "https://aws.amazon.com/lambda/pricing/"
_S3: Final = "https://aws.amazon.com/s3/pricing/"
_DYNAMODB: Final = "https://aws.amazon.com/dynamodb/pricing/on-demand/"
_CLOUDWATCH: Final = "https://aws.amazon.com/cloudwatch/pricing/"
_SAGEMAKER: Final = "https://aws.amazon.com/sagemaker/ai/pricing/"

#: A GB is 1,024 MB of a function's memory. The price is that of x86-64, which is deployed by default.
LAMBDA_GB_SECOND: Final = Price(0.0000166667, 1, "GB-second", _LAMBDA)
#: The price of a GB-second, by the functions' architecture.
LAMBDA_GB_SECOND_ON: Final = {"x86_64": LAMBDA_GB_SECOND, "arm64": Price(0.0000133334, 1, "GB-second", _LAMBDA)}
LAMBDA_REQUEST: Final = Price(0.20, 1_000_000, "request", _LAMBDA)
#: HTTP APIs, the first 300 million a month.
HTTP_API_REQUEST: Final = Price(1.00, 1_000_000, "request", "https://aws.amazon.com/api-gateway/pricing/")
#: Standard workflows. Every state that is entered is a transition, and so is each retry.
STATE_TRANSITION: Final = Price(0.025, 1_000, "state transition", "https://aws.amazon.com/step-functions/pricing/")
#: The price of PUT also applies to COPY, POST and LIST, and that of GET to HEAD and all other requests.
S3_PUT: Final = Price(0.005, 1_000, "PUT", _S3)
S3_GET: Final = Price(0.0004, 1_000, "GET", _S3)
S3_GB_MONTH: Final = Price(0.023, 1, "GB-month", _S3)
#: Writing an item of up to 1 KB takes one write unit, or two in a transaction. A strongly consistent read of up to 4 KB
#: takes one read unit.
DYNAMODB_WRITE_UNIT: Final = Price(0.625, 1_000_000, "write unit", _DYNAMODB)
DYNAMODB_READ_UNIT: Final = Price(0.125, 1_000_000, "read unit", _DYNAMODB)
#: CloudWatch Logs in the standard class: the price of ingesting a GB, and that of storing it for a month.
LOGS_GB: Final = Price(0.50, 1, "GB", _CLOUDWATCH)
LOGS_GB_MONTH: Final = Price(0.03, 1, "GB-month", _CLOUDWATCH)
#: One custom metric of CloudWatch, for a month.
METRIC_MONTH: Final = Price(0.30, 1, "metric-month", _CLOUDWATCH)
#: Data transfer from AWS to the internet, without the free 100 GB.
DATA_OUT_GB: Final = Price(0.09, 1, "GB", "https://aws.amazon.com/ec2/pricing/on-demand/")
#: An hour of a SageMaker training job, by instance type.
SAGEMAKER_HOUR: Final = {
    "ml.m5.large": Price(0.115, 1, "hour", _SAGEMAKER),
    "ml.m5.xlarge": Price(0.23, 1, "hour", _SAGEMAKER),
    "ml.c5.xlarge": Price(0.204, 1, "hour", _SAGEMAKER),
    "ml.g4dn.xlarge": Price(0.7364, 1, "hour", _SAGEMAKER),
    "ml.g5.xlarge": Price(1.408, 1, "hour", _SAGEMAKER),
}

BYTES_PER_GB: Final = 2**30
MB_PER_GB: Final = 1_024


def gb_seconds(memory_mb: int, seconds: float) -> float:
    """Return the GB-seconds that a function with this memory uses in `seconds`."""
    return memory_mb / MB_PER_GB * seconds
