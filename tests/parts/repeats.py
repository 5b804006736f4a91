"""Long tests whose subject another test also covers. `make test-changed` leaves them out after a change to many parts.

No test of privacy or access belongs here.
"""

E2E, INTEGRATION, WALKTHROUGHS = "tests/e2e/", "tests/integration/", "tests/walkthroughs/"
VIEWS = f"{E2E}test_views.py::test_"
VERDICTS = f"{INTEGRATION}sites/test_verdicts_everywhere.py::test_the_"
WRITTEN = f"{INTEGRATION}tasks/test_written_files.py::test_"
SANITIZERS = "tests/unit/models/runtime/native/test_sanitizers.py::test_no_sanitizer_reports_an_error"
SYNTHESIS = "tests/infrastructure/test_synth.py::test_synth_is_offline_and_gives_the_same_bytes_twice"
OWN_TRAINER = f"{WALKTHROUGHS}test_own_trainer.py::test_"

#: A test -> the one that runs in any case. Both are the beginnings of pytest's ids.
REPEATS = {
    f"{WALKTHROUGHS}test_aws.py::test_without_cloudfront": f"{WALKTHROUGHS}test_aws.py::test_from_an_empty_account",
    f"{WALKTHROUGHS}test_raspberry_pi.py": f"{INTEGRATION}devices/test_cameras_that_learn.py",
    f"{WALKTHROUGHS}test_phone.py": f"{E2E}test_learn.py",
    f"{WALKTHROUGHS}test_versions.py": f"{INTEGRATION}serving/test_promotion.py",
    f"{WALKTHROUGHS}test_python_page.py": f"{INTEGRATION}federation/test_python_api.py",
    f"{WALKTHROUGHS}test_wheel.py::test_the_cdk_synthesises": f"{WALKTHROUGHS}test_wheel.py::test_the_construct_trains",
    f"{OWN_TRAINER}an_example_is_short_and_learns[torch": f"{OWN_TRAINER}three_strategies",
    f"{VIEWS}every_view[desktop]": f"{VIEWS}every_view[phone]",
    f"{VIEWS}the_views_of_runs_and_models[desktop]": f"{VIEWS}the_views_of_runs_and_models[phone]",
    f"{E2E}test_learn.py::test_a_round_continues_without": f"{INTEGRATION}devices/test_bad_links.py",
    f"{VERDICTS}figures_are_the_same_by_every_entrance[shapes]": f"{VERDICTS}figures_are_the_same_by_every_entrance[faults]",
    f"{VERDICTS}commands_of_a_report_give_the_same_data_and_the_same_model[--images": f"{VERDICTS}commands_of_a_report",
    f"{INTEGRATION}cli/test_resuming.py::test_two_concurrent_clouds": f"{INTEGRATION}federation/test_runs.py::test_the_same_input",
    f"{WRITTEN}the_model_of_every": f"{WRITTEN}a_trained_sound_model",
    f"{INTEGRATION}tasks/test_efficientnet.py::test_a_folder_gives_the_same_model": "tests/accuracy/test_defaults.py",
    f"{INTEGRATION}sites/test_large_model.py": "tests/unit/clients/site/test_transfers.py",
    f"{SANITIZERS}[4]": f"{SANITIZERS}[8]",
    f"{SANITIZERS}[16]": f"{SANITIZERS}[8]",
    f"{SYNTHESIS}[host]": f"{SYNTHESIS}[aws]",
    "tests/infrastructure/test_generate.py": "tests/unit/tools/test_golden.py",
    "tests/platforms/test_posix.py::test_a_cloud_trains": "localcloud/tests/unit/test_system.py",
}
