"""The tag for costs. test_prefix.py checks it on the operator's stacks."""

import json

from cfnlint.schema import PROVIDER_SCHEMA_MANAGER

from tests.helpers.templates.reading import CENTRAL, SITE_WITH_JOBS, SITES, STACKS, Assembly, read_tags

TAG = "edgetrain:deployment"


def test_a_site_and_its_jobs_have_the_name_of_its_stack(sites: Assembly) -> None:
    assert read_tags(sites) == {stack: {TAG: stack} for stack in SITES}
    states = sites.definition(SITE_WITH_JOBS)["States"].values()
    jobs = [state["Parameters"] for state in states if "createTrainingJob" in str(state.get("Resource"))]
    assert jobs
    assert all(job["Tags"] == [{"Key": TAG, "Value": SITE_WITH_JOBS}] for job in jobs)


def test_central_trainings_get_the_tag_of_their_stack(aws: Assembly) -> None:
    function = aws.resources(CENTRAL, "AWS::Lambda::Function")["StartTrainingFunction"]
    assert json.loads(function["Properties"]["Environment"]["Variables"]["TRAINING_TAGS"]) == read_tags(aws)[CENTRAL]


def test_a_new_tag_replaces_no_resource(aws: Assembly, sites: Assembly) -> None:
    templates = [*map(aws.raw_template, STACKS), *map(sites.raw_template, SITES)]
    kinds = {resource["Type"] for template in templates for resource in template["Resources"].values()}
    schemas = [
        PROVIDER_SCHEMA_MANAGER.get_resource_schema("us-east-1", kind).schema
        for kind in kinds
        if not kind.startswith("Custom::")
    ]
    taggable = [schema for schema in schemas if schema.get("tagging", {}).get("taggable")]
    assert len(taggable) > 15
    for schema in taggable:
        assert schema["tagging"]["tagUpdatable"], schema["typeName"]
        assert schema["tagging"]["tagProperty"] not in schema.get("createOnlyProperties", []), schema["typeName"]
