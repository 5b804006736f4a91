"""Long tests whose subject another test also covers. `make test-changed` leaves them out if it has a `BUDGET`, as in CI.

No test of privacy or access belongs here.
"""

E2E, INTEGRATION, WALKTHROUGHS = "tests/e2e/", "tests/integration/", "tests/walkthroughs/"
VIEWS = f"{E2E}test_views.py::test_"
VERDICTS = f"{INTEGRATION}sites/test_verdicts_everywhere.py::test_the_"
WRITTEN = f"{INTEGRATION}tasks/test_written_files.py::test_"
SANITIZERS = "tests/unit/models/runtime/native/test_sanitizers.py::test_no_sanitizer_reports_an_error"
SYNTHESIS = "tests/infrastructure/test_synth.py::test_synth_is_offline_and_gives_the_same_bytes_twice"
OWN_TRAINER = f"{WALKTHROUGHS}test_own_trainer.py::test_"
OWN_STRATEGY = f"{WALKTHROUGHS}test_your_own_strategy.py::test_a_reader_writes_"
CONSTRUCT = f"{WALKTHROUGHS}test_wheel.py::test_the_construct_trains"
RANDOM_LABELS = "tests/unit/sdk/test_random_labels.py::test_no_verdict_beats_chance_without_a_caveat"
SITES_JOB = f"{INTEGRATION}sites/test_own_trainer.py::test_a_sites_job_"
DOCTOR = f"{INTEGRATION}cloud/test_doctor.py::test_"
INTERRUPTED_DEMO = f"{INTEGRATION}cli/test_endings.py::test_a_demonstration_that_is_interrupted_leaves_nothing"
EARLIER_APPLICATION = f"{INTEGRATION}cli/test_earlier_application.py::test_"
DINOV2 = f"{INTEGRATION}tasks/test_dinov2.py::test_"
LOCAL_JOB = f"{INTEGRATION}training_jobs/test_local.py::test_a_"
STRATEGIES = f"{INTEGRATION}federation/test_optimisers.py::test_"
KILLED_UPDATE = "tests/unit/clients/device/test_crashes.py::test_killed_at_each_step_of_an_update"
FAULTS = "tests/faults/test_faults.py::test_nothing_is_lost"
LOOPS = "tests/unit/tasks/compiler/differentiating/test_recurrent.py::test_loops_predict_train_and_freeze_as_keras_does"
MATRIX = f"{INTEGRATION}matrix/test_matrix.py"
BY_ENTRANCE = f"{VERDICTS}figures_are_the_same_by_every_entrance"

#: A test -> the one that runs in any case. Both are the beginnings of pytest's ids.
REPEATS = {
    f"{WALKTHROUGHS}test_aws.py::test_without_cloudfront": f"{WALKTHROUGHS}test_aws.py::test_from_an_empty_account",
    f"{WALKTHROUGHS}test_raspberry_pi.py": f"{INTEGRATION}devices/test_cameras_that_learn.py",
    f"{WALKTHROUGHS}test_phone.py": f"{E2E}test_learn.py",
    f"{WALKTHROUGHS}test_versions.py": f"{INTEGRATION}serving/test_promotion.py",
    f"{WALKTHROUGHS}test_python_page.py": f"{INTEGRATION}federation/test_python_api.py",
    f"{WALKTHROUGHS}test_wheel.py::test_the_cdk_synthesises": CONSTRUCT,
    f"{EARLIER_APPLICATION}it_deploys": f"{EARLIER_APPLICATION}the_package_has_every_name",
    f"{OWN_STRATEGY}a_strategy": f"{OWN_STRATEGY}scaffold",
    f"{OWN_TRAINER}the_network_loads": "tests/unit/sdk/test_exported_onnx.py",
    f"{OWN_TRAINER}an_example_is_short_and_learns": f"{OWN_TRAINER}three_strategies",
    f"{VIEWS}every_view[desktop]": f"{VIEWS}every_view[phone]",
    f"{VIEWS}the_views_of_runs_and_models[desktop]": f"{VIEWS}the_views_of_runs_and_models[phone]",
    f"{E2E}test_learn.py::test_a_round_continues_without": f"{INTEGRATION}devices/test_bad_links.py",
    **{f"{BY_ENTRANCE}[{name}]": f"{BY_ENTRANCE}[faults]" for name in ("shapes", "progress", "linear")},
    f"{WALKTHROUGHS}test_flower.py": "tests/unit/models/runtime/test_flower_apps.py",
    f"{WALKTHROUGHS}test_lora.py": f"{OWN_TRAINER}three_strategies",
    f"{INTEGRATION}sites/test_own_detector.py": "tests/unit/sdk/test_trainer_detectors.py",
    f"{INTEGRATION}sites/test_tuning.py": "tests/unit/models/runtime/test_tunable.py",
    f"{INTEGRATION}devices/test_streams.py": f"{INTEGRATION}devices/test_forecasting_meters.py",
    f"{INTEGRATION}tasks/test_log_tasks.py": MATRIX,
    f"{INTEGRATION}tasks/test_whisper.py::test_the_default_task_learns": "tests/accuracy/test_defaults.py",
    f"{INTEGRATION}federation/test_published.py::test_a_detector_can": f"{INTEGRATION}devices/test_cameras_that_learn.py",
    f"{VERDICTS}commands_of_a_report_give_the_same_data_and_the_same_model[--images": f"{VERDICTS}commands_of_a_report",
    f"{INTEGRATION}cli/test_resuming.py::test_two_concurrent_clouds": f"{INTEGRATION}federation/test_runs.py::test_the_same_input",
    f"{WRITTEN}the_model_of_every": f"{WRITTEN}a_trained_sound_model",
    f"{INTEGRATION}tasks/test_efficientnet.py::test_a_folder_gives_the_same_model": "tests/accuracy/test_defaults.py",
    f"{INTEGRATION}sites/test_large_model.py": "tests/unit/clients/site/test_transfers.py",
    f"{SITES_JOB}reads_parquet": f"{SITES_JOB}and_a_server_read_their_own_files",
    f"{INTEGRATION}serving/test_main_path.py::test_the_doctor": f"{DOCTOR}an_empty_deployment_works",
    f"{DOCTOR}the_next_check_cleans_up": f"{DOCTOR}ctrl_c_leaves_nothing",
    f"{INTERRUPTED_DEMO}[15-": f"{INTERRUPTED_DEMO}[2-",
    f"{DINOV2}it_computes_what_transformers_does[8": f"{DINOV2}it_computes_what_transformers_does[16",
    f"{LOCAL_JOB}short_training": f"{LOCAL_JOB}task_of_ones_own",
    f"{STRATEGIES}the_other_strategies": f"{STRATEGIES}a_run_that_was_stopped",
    f"{E2E}test_predict.py::test_a_generated_classifier": f"{E2E}test_whole_life.py::test_every_entrance",
    f"{E2E}test_learn_alike.py": f"{E2E}test_learn_layers.py",
    f"{RANDOM_LABELS}[voc-": f"{RANDOM_LABELS}[yolo-",
    f"{RANDOM_LABELS}[coco-": f"{RANDOM_LABELS}[yolo-",
    f"{RANDOM_LABELS}[table-": f"{RANDOM_LABELS}[tables-",
    f"{RANDOM_LABELS}[classes-": f"{RANDOM_LABELS}[clients_classes-",
    f"{KILLED_UPDATE}[rows]": f"{KILLED_UPDATE}[good]",
    f"{FAULTS}_of_a_training": f"{FAULTS}[",
    f"{INTEGRATION}central/test_central_training.py::test_a_training_that_reaches": "tests/unit/training_jobs/test_time_limit.py",
    f"{INTEGRATION}devices/test_owners_program.py": "tests/unit/sdk/test_device.py",
    f"{INTEGRATION}cli/test_resuming.py::test_two_federate": f"{INTEGRATION}federation/test_resuming.py::test_concurrent_starts",
    f"{INTEGRATION}federation/test_scheduled_runs.py": "tests/unit/server/operations/test_run_schedules.py",
    f"{STRATEGIES}clients_keep_their_state": f"{STRATEGIES}a_run_that_was_stopped",
    f"{DOCTOR}a_second_check_waits": "tests/unit/sdk/test_doctor_lease.py",
    f"{E2E}test_predict.py::test_a_form_and_a_file_of_rows[the service]": f"{E2E}test_predict.py::test_one_table_of_files",
    "tests/unit/federated/fleet/test_price.py::test_a_day_of_stages": "tests/unit/server/api/test_pace.py::test_the_price_covers",
    **{f"{LOOPS}[{name}]": LOOPS for name in ("encoder and decoder", "frozen first", "pictures", "stacked cells")},
    f"{SANITIZERS}[4]": f"{SANITIZERS}[8]",
    f"{SANITIZERS}[16]": f"{SANITIZERS}[8]",
    f"{SYNTHESIS}[host]": f"{SYNTHESIS}[aws]",
    "tests/infrastructure/test_generate.py": "tests/unit/tools/test_golden.py",
    "tests/platforms/test_posix.py::test_a_cloud_trains": "localcloud/tests/unit/test_system.py",
}
