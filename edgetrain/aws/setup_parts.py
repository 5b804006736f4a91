"""The parts that a new deployment gets at once, such as the web app, and the custom resources that add them.

The stacks declare the CloudFormation resources `Setup` and `Operator`, and `edgetrain.deployment.handlers` carries them
out. Both use these names.
"""

from typing import Final, Literal

Part = Literal["web", "digits", "objects", "coco"]
#: The parts, in the order in which they are added, with their names in messages.
PARTS: Final[dict[Part, str]] = {
    "web": "the web app",
    "digits": "the sample digits",
    "objects": "the small detector",
    "coco": "the detector coco",
}
SETUP_TYPE: Final = "Custom::EdgetrainSetup"
OPERATOR_TYPE: Final = "Custom::EdgetrainOperator"
#: The attribute of both resources: a sentence that says what has happened, and what is left to do.
RESULT: Final = "Result"
