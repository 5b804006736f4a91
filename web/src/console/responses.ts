/** The responses of `docs/openapi.json` that the console reads. `make generate` writes this file. */

// biome-ignore-all format: generated

import { fields, flag, number } from "../checks";
import { anyText, listOf, mapOf, oneOf, optional, orElse, type Read, record } from "./readers";

export const VersionFile = record({
  name: anyText,
  sha256: anyText,
  size: number,
});
export type VersionFile = Read<typeof VersionFile>;

export const PrivacyCondition = record({
  name: oneOf("task", "metrics", "base", "counts", "noise"),
  state: oneOf("holds", "unknown", "broken"),
  why: anyText,
  is_surprising: orElse(flag, false),
});
export type PrivacyCondition = Read<typeof PrivacyCondition>;

export const ShownMetric = record({
  name: anyText,
  title: anyText,
  is_share: flag,
  is_error: flag,
});
export type ShownMetric = Read<typeof ShownMetric>;

export const Epsilon = record({
  unit: oneOf("client", "example"),
  epsilon: optional(number),
  delta: number,
  is_declared: orElse(flag, false),
});
export type Epsilon = Read<typeof Epsilon>;

export const BoxCounts = record({
  objects: number,
  right: number,
  wrong: number,
});
export type BoxCounts = Read<typeof BoxCounts>;

export const ClientResult = record({
  client: anyText,
  examples: number,
  value: number,
  bias: optional(number),
});
export type ClientResult = Read<typeof ClientResult>;

export const ClientResults = record({
  metric: anyText,
  title: anyText,
  is_share: flag,
  clients: number,
  p10: number,
  p50: number,
  p90: number,
  weakest: listOf(ClientResult),
});
export type ClientResults = Read<typeof ClientResults>;

export const Findings = record({
  objects: number,
  right: number,
  wrong: number,
  pictures: number,
  effective_examples: optional(number),
  ap50: number,
  clients: optional(number),
  sources: optional(number),
  is_weighted: orElse(flag, false),
  interval: optional(listOf(number)),
  classes: mapOf(BoxCounts),
  by_client: optional(ClientResults),
});
export type Findings = Read<typeof Findings>;

export const Omissions = record({
  owners: number,
  unknown_owners: orElse(number, 0),
  unit: orElse(oneOf("examples", "rows", "recordings", "objects"), "examples"),
  used: number,
  other_classes: orElse(number, 0),
  unlabelled: orElse(number, 0),
  unreadable: orElse(number, 0),
  unknown_categories: orElse(number, 0),
  beyond_cap: orElse(number, 0),
  wrong: orElse(number, 0),
  lacking_classes: orElse(number, 0),
  uncorrected: orElse(listOf(anyText), []),
});
export type Omissions = Read<typeof Omissions>;

export const Quality = record({
  task: anyText,
  model: anyText,
  min_score: number,
  chosen_on: oneOf("validation", "test", "base", "nothing", "version"),
  test: Findings,
  tested_by: orElse(oneOf("cloud", "devices", "sites", "files"), "cloud"),
  source_kind: optional(anyText),
  training: optional(Findings),
  unmeasured: optional(oneOf("remote", "private")),
  caveats: orElse(listOf(anyText), []),
  omissions: optional(Omissions),
});
export type Quality = Read<typeof Quality>;

export const ClassWeights = record({
  examples: number,
  answers: number,
  right: number,
});
export type ClassWeights = Read<typeof ClassWeights>;

export const ClassCounts = record({
  examples: number,
  answers: number,
  right: number,
  weights: optional(ClassWeights),
});
export type ClassCounts = Read<typeof ClassCounts>;

export const NumberErrors = record({
  mean: number,
  deviation: number,
  rmse: number,
  bias: number,
  mae: optional(number),
  p90: optional(number),
});
export type NumberErrors = Read<typeof NumberErrors>;

export const WorstExample = record({
  row: number,
  truth: anyText,
  answer: anyText,
});
export type WorstExample = Read<typeof WorstExample>;

export const PlottedAnswers = record({
  truths: listOf(number),
  answers: listOf(number),
});
export type PlottedAnswers = Read<typeof PlottedAnswers>;

export const Timeline = record({
  truths: listOf(number),
  answers: listOf(number),
  times: listOf(number),
  unit: oneOf("milliseconds", "seconds", "minutes", "hours", "days"),
  client: optional(anyText),
});
export type Timeline = Read<typeof Timeline>;

export const AnswerResults = record({
  metric: anyText,
  examples: number,
  effective_examples: optional(number),
  events: optional(number),
  tested_by: orElse(oneOf("cloud", "devices", "sites", "files"), "cloud"),
  scores: mapOf(number),
  baseline: mapOf(number),
  constant: optional(anyText),
  naive: orElse(mapOf(mapOf(number)), {}),
  has_dates: orElse(flag, false),
  intervals: mapOf(listOf(number)),
  classes: mapOf(ClassCounts),
  never_given: orElse(listOf(anyText), []),
  confusion: mapOf(mapOf(number)),
  numbers: mapOf(NumberErrors),
  worst: orElse(listOf(WorstExample), []),
  caveats: orElse(listOf(anyText), []),
  clients: optional(number),
  sources: optional(number),
  are_periods: orElse(flag, false),
  is_weighted: orElse(flag, false),
  untrained: orElse(listOf(anyText), []),
});
export type AnswerResults = Read<typeof AnswerResults>;

export const TradeRow = record({
  threshold: number,
  found: number,
  false_alarms: number,
  precision: optional(number),
  is_current: flag,
});
export type TradeRow = Read<typeof TradeRow>;

export const Trade = record({
  label: anyText,
  examples: number,
  rows: listOf(TradeRow),
  is_estimate: flag,
  is_weighted: orElse(flag, false),
});
export type Trade = Read<typeof Trade>;

export const Miscalibration = record({
  label: optional(anyText),
  mean_probability: number,
  share: number,
  has_class_weight: flag,
});
export type Miscalibration = Read<typeof Miscalibration>;

export const Assessment = record({
  metric: anyText,
  examples: number,
  effective_examples: optional(number),
  events: optional(number),
  tested_by: orElse(oneOf("cloud", "devices", "sites", "files"), "cloud"),
  scores: mapOf(number),
  baseline: mapOf(number),
  constant: optional(anyText),
  naive: orElse(mapOf(mapOf(number)), {}),
  has_dates: orElse(flag, false),
  intervals: mapOf(listOf(number)),
  classes: mapOf(ClassCounts),
  never_given: orElse(listOf(anyText), []),
  confusion: mapOf(mapOf(number)),
  numbers: mapOf(NumberErrors),
  worst: orElse(listOf(WorstExample), []),
  caveats: orElse(listOf(anyText), []),
  clients: optional(number),
  sources: optional(number),
  are_periods: orElse(flag, false),
  is_weighted: orElse(flag, false),
  untrained: orElse(listOf(anyText), []),
  source_kind: optional(anyText),
  image_model: optional(anyText),
  by_client: optional(ClientResults),
  omissions: optional(Omissions),
  plotted: orElse(mapOf(PlottedAnswers), {}),
  timeline: optional(Timeline),
  new_clients: optional(AnswerResults),
  thresholds: orElse(mapOf(number), {}),
  trades: orElse(listOf(Trade), []),
  miscalibration: optional(Miscalibration),
  heads: orElse(mapOf(AnswerResults), {}),
});
export type Assessment = Read<typeof Assessment>;

export const ProbabilityGroup = record({
  probability: number,
  share: number,
  interval: listOf(number),
  is_off: flag,
});
export type ProbabilityGroup = Read<typeof ProbabilityGroup>;

export const Calibration = record({
  finding: oneOf("true", "off", "unknown"),
  label: optional(anyText),
  groups: listOf(ProbabilityGroup),
});
export type Calibration = Read<typeof Calibration>;

export const HeadVerdict = record({
  is_poor: flag,
  summary: anyText,
});
export type HeadVerdict = Read<typeof HeadVerdict>;

export const Verdict = record({
  is_poor: flag,
  summary: anyText,
  training: optional(anyText),
  advice: optional(anyText),
  warning: optional(anyText),
  quality: optional(Quality),
  assessment: optional(Assessment),
  remarks: orElse(listOf(anyText), []),
  caveats: orElse(listOf(anyText), []),
  calibration: optional(Calibration),
  heads: orElse(mapOf(HeadVerdict), {}),
});
export type Verdict = Read<typeof Verdict>;

export const InterfaceChange = record({
  other_version: number,
  added_columns: orElse(listOf(anyText), []),
  removed_columns: orElse(listOf(anyText), []),
  changed_columns: orElse(listOf(anyText), []),
  added_classes: orElse(listOf(anyText), []),
  removed_classes: orElse(listOf(anyText), []),
  refuses_input: flag,
  summary: anyText,
});
export type InterfaceChange = Read<typeof InterfaceChange>;

export const Comparison = record({
  version: number,
  other_version: number,
  metric: optional(anyText),
  value: optional(number),
  other_value: optional(number),
  is_same_data: orElse(flag, false),
  is_worse: orElse(flag, false),
  summary: anyText,
  interface_change: optional(InterfaceChange),
  threshold_change: optional(anyText),
});
export type Comparison = Read<typeof Comparison>;

export const Version = record({
  version: number,
  created_at: anyText,
  files: listOf(VersionFile),
  metrics: mapOf(number),
  client_means: orElse(listOf(anyText), []),
  lineage: fields,
  privacy: orElse(listOf(PrivacyCondition), []),
  shown: optional(ShownMetric),
  epsilon: optional(Epsilon),
  audience: optional(anyText),
  verdict: optional(Verdict),
  comparison: optional(Comparison),
});
export type Version = Read<typeof Version>;

export const Versions = record({
  task: anyText,
  versions: listOf(Version),
  next: optional(anyText),
});
export type Versions = Read<typeof Versions>;

export const ServedVersion = record({
  version: optional(number),
  is_changing: flag,
  is_deployed: flag,
});
export type ServedVersion = Read<typeof ServedVersion>;

export const StagePlan = record({
  percents: listOf(number),
  wait_seconds: number,
  needs_counts: optional(flag),
});
export type StagePlan = Read<typeof StagePlan>;

export const Stages = record({
  plan: StagePlan,
  index: number,
  began_at: anyText,
  checked_at: optional(anyText),
  waits_for: optional(anyText),
  waits_code: optional(oneOf("time", "extension", "devices", "sites", "counts", "sharing", "difference", "stages", "pause", "dollars", "epsilon")),
  is_complete: orElse(flag, false),
  changed_classes: optional(listOf(anyText)),
});
export type Stages = Read<typeof Stages>;

export const WaitReason = record({
  code: oneOf("time", "extension", "devices", "sites", "counts", "sharing", "difference", "stages", "pause", "dollars", "epsilon"),
  sentence: anyText,
  needs_person: flag,
});
export type WaitReason = Read<typeof WaitReason>;

export const RolloutDocument = record({
  task: anyText,
  sequence: number,
  version: number,
  previous_version: optional(number),
  percent: number,
  state: oneOf("ROLLING", "HALTED"),
  chosen: number,
  halts_at: number,
  stages: optional(Stages),
  waiting: optional(WaitReason),
  halt_reason: optional(anyText),
  still_served: optional(anyText),
  notice: optional(anyText),
  warning: optional(anyText),
  comparison: optional(Comparison),
});
export type RolloutDocument = Read<typeof RolloutDocument>;

export const RunResult = record({
  shown: ShownMetric,
  value: number,
});
export type RunResult = Read<typeof RunResult>;

export const VersionSummary = record({
  version: number,
  created_at: anyText,
  result: optional(RunResult),
  warning: optional(anyText),
});
export type VersionSummary = Read<typeof VersionSummary>;

export const ModelEntry = record({
  task: anyText,
  versions: number,
  newest: number,
  is_detector: flag,
  endpoint: optional(ServedVersion),
  rollout: optional(RolloutDocument),
  rolled_back: optional(number),
  summaries: orElse(listOf(VersionSummary), []),
});
export type ModelEntry = Read<typeof ModelEntry>;

export const ModelList = record({
  models: listOf(ModelEntry),
  can_roll_out: flag,
});
export type ModelList = Read<typeof ModelList>;

export const ComparisonStep = record({
  comparison: Comparison,
  place: optional(oneOf("cloud", "devices", "sites", "files")),
  run: optional(fields),
  obstacle: optional(anyText),
});
export type ComparisonStep = Read<typeof ComparisonStep>;

export const PromotionEntry = record({
  id: anyText,
  task: anyText,
  version: number,
  status: oneOf("RUNNING", "SUCCEEDED", "FAILED"),
  error: optional(anyText),
  warning: optional(anyText),
});
export type PromotionEntry = Read<typeof PromotionEntry>;

export const RunPromotion = record({
  is_promoted: flag,
  why: anyText,
  audience: optional(anyText),
  anonymous_audience: optional(anyText),
  warning: optional(anyText),
  interface_change: optional(InterfaceChange),
  obstacle: optional(oneOf("needs_person", "failed")),
  cause: optional(anyText),
});
export type RunPromotion = Read<typeof RunPromotion>;

export const RunPrivacy = record({
  unit: oneOf("client", "example"),
  epsilon: optional(number),
  delta: number,
  is_declared: orElse(flag, false),
  planned_epsilon: optional(number),
});
export type RunPrivacy = Read<typeof RunPrivacy>;

export const RunEntry = record({
  run_id: anyText,
  task: anyText,
  status: oneOf("RUNNING", "SUCCEEDED", "FAILED", "ABORTED", "TIMED_OUT"),
  rounds_done: number,
  rounds: number,
  started_at: anyText,
  model_version: optional(number),
  deleted_at: optional(anyText),
  promotion: optional(RunPromotion),
  number: optional(number),
  caused_by: optional(anyText),
  measured_version: optional(number),
  stopped_at: optional(anyText),
  error: optional(anyText),
  has_diverged: orElse(flag, false),
  strategy: optional(anyText),
  is_masked: orElse(flag, false),
  has_peers: orElse(flag, false),
  privacy: optional(RunPrivacy),
  result: optional(RunResult),
});
export type RunEntry = Read<typeof RunEntry>;

export const Difference = record({
  setting: anyText,
  values: mapOf(anyText),
});
export type Difference = Read<typeof Difference>;

export const RunList = record({
  runs: listOf(RunEntry),
  next: optional(anyText),
  total: orElse(number, 0),
  is_complete: orElse(flag, true),
  comparisons: orElse(listOf(RunEntry), []),
  differences: orElse(listOf(Difference), []),
});
export type RunList = Read<typeof RunList>;

export const LaunchedRun = record({
  run_id: anyText,
  how: oneOf("started", "attached", "complete"),
});
export type LaunchedRun = Read<typeof LaunchedRun>;

export const RefusedUpdates = record({
  reason: anyText,
  about: anyText,
  count: number,
});
export type RefusedUpdates = Read<typeof RefusedUpdates>;

export const ReportedMetrics = record({
  kind: oneOf("site", "device"),
  clients: number,
  examples: number,
  why: optional(anyText),
});
export type ReportedMetrics = Read<typeof ReportedMetrics>;

export const Spread = record({
  clients: number,
  p10: number,
  p50: number,
  p90: number,
});
export type Spread = Read<typeof Spread>;

export const WatchedRound = record({
  round: number,
  updates: mapOf(number),
  missing_devices: optional(number),
  missing_names: orElse(listOf(anyText), []),
  refused: listOf(RefusedUpdates),
  metrics: mapOf(number),
  client_means: orElse(listOf(anyText), []),
  reported: optional(ReportedMetrics),
  shown: ShownMetric,
  spread: mapOf(Spread),
  train_metrics: optional(mapOf(number)),
  seconds: number,
  is_private: orElse(flag, false),
  epsilon: optional(number),
});
export type WatchedRound = Read<typeof WatchedRound>;

export const Waiting = record({
  kind: oneOf("device", "site"),
  places: number,
  received: optional(number),
  until: anyText,
  sites: orElse(listOf(anyText), []),
});
export type Waiting = Read<typeof Waiting>;

export const LiveRound = record({
  round: number,
  state: oneOf("training", "summing", "testing"),
  started_at: anyText,
  clients: mapOf(number),
  updates: mapOf(number),
  refused: listOf(RefusedUpdates),
  is_private: orElse(flag, false),
  waiting: optional(Waiting),
});
export type LiveRound = Read<typeof LiveRound>;

export const RunRounds = record({
  run: RunEntry,
  rounds: listOf(WatchedRound),
  after: number,
  more: flag,
});
export type RunRounds = Read<typeof RunRounds>;

export const WatchedRun = record({
  run: RunEntry,
  rounds: listOf(WatchedRound),
  after: number,
  more: flag,
  live: optional(LiveRound),
  measuring: optional(Waiting),
  comparisons: orElse(listOf(RunEntry), []),
  beside: orElse(listOf(RunRounds), []),
  differences: orElse(listOf(Difference), []),
});
export type WatchedRun = Read<typeof WatchedRun>;

export const StoppedRun = record({
  run_id: anyText,
  status: oneOf("RUNNING", "SUCCEEDED", "FAILED", "ABORTED", "TIMED_OUT"),
});
export type StoppedRun = Read<typeof StoppedRun>;

export const RunCost = record({
  dollars: number,
  rounds: number,
  prices_of: anyText,
});
export type RunCost = Read<typeof RunCost>;

export const ReportLink = record({
  url: anyText,
  expires_at: anyText,
});
export type ReportLink = Read<typeof ReportLink>;

export const SubgroupTable = record({
  title: anyText,
  columns: listOf(anyText),
  rows: listOf(listOf(anyText)),
  notes: listOf(anyText),
});
export type SubgroupTable = Read<typeof SubgroupTable>;

export const RunDetails = record({
  run_id: anyText,
  task: anyText,
  title: anyText,
  input: fields,
  client: fields,
  trainer_settings: optional(fields),
  site_count: number,
  cost: optional(RunCost),
  report: optional(ReportLink),
  verdict: optional(Verdict),
  subgroups: optional(SubgroupTable),
});
export type RunDetails = Read<typeof RunDetails>;

export const Estimate = record({
  seconds: number,
  seconds_per_round: number,
  update_bytes: number,
  kept_bytes: number,
  dollars: number,
  prices_of: anyText,
  is_rough: flag,
  concurrency_quota: optional(number),
  warnings: listOf(anyText),
});
export type Estimate = Read<typeof Estimate>;

export const PrivacyPlan = record({
  clients: number,
  clients_per_round: number,
  rounds: number,
  noise_multiplier: number,
  epsilon: number,
  cohort_epsilon: number,
  delta: number,
  metric_deviation: optional(number),
});
export type PrivacyPlan = Read<typeof PrivacyPlan>;

export const ExamplePrivacyPlan = record({
  steps: number,
  sampling_rate: number,
  noise_multiplier: number,
  epsilon: optional(number),
  delta: number,
  unprotected: optional(anyText),
});
export type ExamplePrivacyPlan = Read<typeof ExamplePrivacyPlan>;

export const RunPlan = record({
  refusal: optional(anyText),
  is_name_taken: orElse(flag, false),
  rounds: optional(number),
  clients_per_round: optional(number),
  is_masked: orElse(flag, false),
  estimate: optional(Estimate),
  no_estimate: optional(anyText),
  too_few_devices: optional(anyText),
  privacy: optional(PrivacyPlan),
  example_privacy: optional(ExamplePrivacyPlan),
  interface_change: optional(InterfaceChange),
  notes: orElse(listOf(anyText), []),
  carried: orElse(listOf(anyText), []),
  site_needs: orElse(listOf(anyText), []),
});
export type RunPlan = Read<typeof RunPlan>;

export const TaskBudget = record({
  epsilon: number,
  spent: number,
  delta: number,
});
export type TaskBudget = Read<typeof TaskBudget>;

export const PrivateDefaults = record({
  rounds: number,
  clients_per_round: number,
  clip_norm: number,
});
export type PrivateDefaults = Read<typeof PrivateDefaults>;

export const TaskDefaults = record({
  rounds: number,
  clients_per_round: optional(number),
  seed: number,
  client: mapOf(optional(number)),
  dp_sgd: optional(PrivateDefaults),
});
export type TaskDefaults = Read<typeof TaskDefaults>;

export const OwnSetting = record({
  name: anyText,
  allowed: anyText,
  default: anyText,
});
export type OwnSetting = Read<typeof OwnSetting>;

export const StartableTask = record({
  task: anyText,
  title: anyText,
  clients: number,
  devices: orElse(number, 0),
  devices_per_round: orElse(number, 0),
  has_trainer: flag,
  has_learner: orElse(flag, false),
  budget: optional(TaskBudget),
  sites: listOf(anyText),
  sites_with_budget: orElse(listOf(anyText), []),
  defaults: TaskDefaults,
  tunable: orElse(listOf(OwnSetting), []),
});
export type StartableTask = Read<typeof StartableTask>;

export const DataClient = record({
  client: anyText,
  examples: number,
  test_examples: number,
  class_count: optional(number),
  by_class: listOf(number),
});
export type DataClient = Read<typeof DataClient>;

export const DataCounts = record({
  examples: number,
  test_examples: number,
  test_only_clients: number,
  smallest: number,
  median: number,
  largest: number,
  counts_objects: flag,
  class_count: number,
  classes: listOf(anyText),
  by_class: listOf(number),
  caveats: listOf(anyText),
  clients: listOf(DataClient),
  next: optional(anyText),
});
export type DataCounts = Read<typeof DataCounts>;

export const TaskData = record({
  stored_at: optional(anyText),
  is_changed: flag,
  is_private: flag,
  counts: optional(DataCounts),
});
export type TaskData = Read<typeof TaskData>;

export const PlanOptions = record({
  tasks: listOf(StartableTask),
  strategies: listOf(anyText),
  like: optional(fields),
  data: optional(TaskData),
});
export type PlanOptions = Read<typeof PlanOptions>;

export const TrainingEntry = record({
  training_id: anyText,
  task: anyText,
  number: number,
  status: oneOf("RUNNING", "PROMOTED", "REJECTED", "FAILED", "ABORTED", "TIMED_OUT", "UNFINISHED"),
  started_at: anyText,
  deleted_at: optional(anyText),
  version: optional(number),
  why: optional(anyText),
  error: optional(anyText),
  input: fields,
  result: optional(RunResult),
  live_value: optional(number),
  verdict: optional(Verdict),
  history: listOf(mapOf(number)),
});
export type TrainingEntry = Read<typeof TrainingEntry>;

export const TrainingList = record({
  trainings: listOf(TrainingEntry),
  next: optional(anyText),
});
export type TrainingList = Read<typeof TrainingList>;

export const RefusedInput = record({
  version: number,
  count: number,
  total: number,
  cause: oneOf("missing_columns", "invalid_values", "wrong_kind", "unreadable", "camera", "model_failed", "gaps"),
  columns: listOf(anyText),
});
export type RefusedInput = Read<typeof RefusedInput>;

export const VersionFailure = record({
  version: number,
  sequence: number,
  reason: anyText,
});
export type VersionFailure = Read<typeof VersionFailure>;

export const DeviceModelEntry = record({
  assigned_version: optional(number),
  health: orElse(oneOf("healthy", "waiting", "silent", "unhealthy", "revoked"), "healthy"),
  reasons: orElse(listOf(anyText), []),
  problems: orElse(listOf(oneOf("disk_full", "disk_unwritable", "download_failed", "rollout_outdated", "rollout_invalid", "own_model")), []),
  refused: optional(RefusedInput),
  drift: optional(oneOf("learning", "steady", "differs", "changed", "outside", "stuck", "rescaled")),
  drift_summary: optional(anyText),
  task: anyText,
  version: optional(number),
  failure: optional(VersionFailure),
  pictures: number,
  errors: number,
  queued: number,
  reported_at: anyText,
  seen_at: optional(anyText),
  is_absent: orElse(flag, false),
  upgrade_for: optional(number),
  lacks: optional(anyText),
});
export type DeviceModelEntry = Read<typeof DeviceModelEntry>;

export const DeviceTraining = record({
  task: anyText,
  examples: number,
  seen_at: anyText,
  counted: number,
  refused: number,
  reason: optional(anyText),
  suspended_at: optional(anyText),
  is_absent: orElse(flag, false),
});
export type DeviceTraining = Read<typeof DeviceTraining>;

export const DeviceState = record({
  at: anyText,
  task: anyText,
  version: optional(number),
  health: oneOf("healthy", "waiting", "silent", "unhealthy", "revoked"),
  causes: listOf(anyText),
});
export type DeviceState = Read<typeof DeviceState>;

export const DeviceRun = record({
  counted: orElse(number, 0),
  refused: orElse(number, 0),
  at: anyText,
  task: anyText,
  run_id: anyText,
  number: optional(number),
  started_at: optional(anyText),
});
export type DeviceRun = Read<typeof DeviceRun>;

export const DeviceHistory = record({
  states: listOf(DeviceState),
  runs: listOf(DeviceRun),
});
export type DeviceHistory = Read<typeof DeviceHistory>;

export const DeviceEntry = record({
  device: anyText,
  name: anyText,
  fleet: optional(anyText),
  state: oneOf("enrolled", "suspended", "revoked"),
  enrolled_at: anyText,
  suspended_at: optional(anyText),
  revoked_at: optional(anyText),
  seen_at: optional(anyText),
  software: optional(anyText),
  models: listOf(DeviceModelEntry),
  training: listOf(DeviceTraining),
  history: optional(DeviceHistory),
});
export type DeviceEntry = Read<typeof DeviceEntry>;

export const DeviceList = record({
  devices: listOf(DeviceEntry),
  next: optional(anyText),
  is_complete: flag,
});
export type DeviceList = Read<typeof DeviceList>;

export const EnrolmentDocument = record({
  name: anyText,
  code: anyText,
  api: optional(anyText),
  expires_at: anyText,
});
export type EnrolmentDocument = Read<typeof EnrolmentDocument>;

export const FleetChange = record({
  fleet: anyText,
  devices: number,
  next: optional(anyText),
});
export type FleetChange = Read<typeof FleetChange>;

export const SiteRefusal = record({
  run_id: anyText,
  round: number,
  at: anyText,
  reason: anyText,
});
export type SiteRefusal = Read<typeof SiteRefusal>;

export const SiteBudget = record({
  epsilon: number,
  spent: number,
});
export type SiteBudget = Read<typeof SiteBudget>;

export const SiteEntry = record({
  name: anyText,
  state: oneOf("joined", "suspended", "left"),
  account: optional(anyText),
  region: optional(anyText),
  tasks: listOf(anyText),
  invited: orElse(listOf(anyText), []),
  joined_at: anyText,
  suspended_at: optional(anyText),
  left_at: optional(anyText),
  seen_at: optional(anyText),
  software: optional(anyText),
  refusals: listOf(SiteRefusal),
  budget: optional(SiteBudget),
  masks: optional(oneOf("peers", "keeper", "optional")),
  peers: orElse(listOf(anyText), []),
});
export type SiteEntry = Read<typeof SiteEntry>;

export const SiteList = record({
  sites: listOf(SiteEntry),
  next: optional(anyText),
});
export type SiteList = Read<typeof SiteList>;

export const Attention = record({
  task: anyText,
  kind: oneOf("devices", "endpoint", "evaluation", "schedule"),
  version: optional(number),
  since: anyText,
  is_alarming: flag,
  summary: anyText,
  causes: optional(listOf(anyText)),
});
export type Attention = Read<typeof Attention>;

export const Attempt = record({
  id: anyText,
  task: anyText,
  schedule: orElse(oneOf("retrain", "evaluate", "deployed"), "retrain"),
  architecture: oneOf("federated", "central"),
  due_at: anyText,
  phase: oneOf("training", "comparing", "promoting", "rolling_out", "ended"),
  input: fields,
  live_version: optional(number),
  version: optional(number),
  data_state: optional(anyText),
  place: optional(oneOf("cloud", "devices", "sites", "files")),
  evaluations: orElse(listOf(anyText), []),
  rollout: optional(number),
  dollars: orElse(number, 0),
  round_dollars: optional(number),
  epsilon: orElse(number, 0),
  outcome: optional(oneOf("promoted", "worse", "needs_person", "measured", "nothing_new", "budget_spent", "skipped", "failed", "in_stages", "withdrawn")),
  why: orElse(anyText, ""),
  ended_at: optional(anyText),
  promoted_at: optional(anyText),
});
export type Attempt = Read<typeof Attempt>;

export const TaskSchedule = record({
  task: anyText,
  purpose: oneOf("retrain", "evaluate"),
  architecture: oneOf("federated", "central"),
  input: fields,
  every_seconds: number,
  next_at: anyText,
  monthly_dollars: number,
  total_epsilon: optional(number),
  rollout: optional(StagePlan),
  counts_devices: orElse(flag, false),
  set_at: anyText,
  asked_at: optional(anyText),
  is_removed: orElse(flag, false),
  is_paused: orElse(flag, false),
  is_paused_by_operator: orElse(flag, false),
  paused_at: optional(anyText),
  pause_reason: optional(anyText),
  paused_by_rollout: optional(number),
  problem: optional(Attempt),
  problem_since: optional(anyText),
  release: optional(Attempt),
  current: optional(Attempt),
});
export type TaskSchedule = Read<typeof TaskSchedule>;

export const ScheduleEntry = record({
  schedule: TaskSchedule,
  month_dollars: number,
  epsilon: number,
  attempts: listOf(Attempt),
  waiting: optional(WaitReason),
});
export type ScheduleEntry = Read<typeof ScheduleEntry>;

export const MonitoringOverview = record({
  attention: listOf(Attention),
  schedules: listOf(ScheduleEntry),
});
export type MonitoringOverview = Read<typeof MonitoringOverview>;

export const HistogramDifference = record({
  subject: oneOf("answer", "confidence", "column", "gaps", "input", "previous"),
  name: anyText,
  distance: number,
  category: optional(anyText),
  bounds: optional(listOf(number)),
  share: number,
  usual_share: number,
  is_from_first_days: optional(flag),
});
export type HistogramDifference = Read<typeof HistogramDifference>;

export const Fault = record({
  kind: oneOf("outside", "stuck", "rescaled"),
  name: anyText,
  factor: optional(number),
});
export type Fault = Read<typeof Fault>;

export const Drift = record({
  state: oneOf("learning", "steady", "differs", "changed", "outside", "stuck", "rescaled"),
  answers: number,
  from_reference: optional(HistogramDifference),
  from_baseline: optional(HistogramDifference),
  outside: optional(HistogramDifference),
  faults: optional(listOf(Fault)),
});
export type Drift = Read<typeof Drift>;

export const DriftPoint = record({
  at: anyText,
  version: number,
  place: oneOf("devices", "endpoint"),
  drift: Drift,
  scope: oneOf("none", "devices", "fleet"),
  sources: number,
  changed: number,
  devices: listOf(anyText),
  only_device: optional(anyText),
  is_alarming: flag,
  summary: anyText,
});
export type DriftPoint = Read<typeof DriftPoint>;

export const EvaluationPoint = record({
  at: anyText,
  version: number,
  run_id: anyText,
  tested_by: oneOf("cloud", "devices", "sites", "files"),
  examples: number,
  metric: anyText,
  title: anyText,
  is_share: flag,
  value: number,
  expected: optional(number),
  is_alarming: flag,
  summary: anyText,
});
export type EvaluationPoint = Read<typeof EvaluationPoint>;

export const Monitoring = record({
  has_reference: flag,
  summary: anyText,
  drift: listOf(DriftPoint),
  evaluations: listOf(EvaluationPoint),
});
export type Monitoring = Read<typeof Monitoring>;

export const StoredSchedule = record({
  entry: ScheduleEntry,
  notes: listOf(anyText),
});
export type StoredSchedule = Read<typeof StoredSchedule>;

export const ScheduleStages = record({
  stages: optional(StagePlan),
});
export type ScheduleStages = Read<typeof ScheduleStages>;

export const OfferedVersion = record({
  version: number,
  created_at: anyText,
  result: optional(RunResult),
  warning: optional(anyText),
  percent: number,
});
export type OfferedVersion = Read<typeof OfferedVersion>;

export const RejectedVersion = record({
  version: number,
  how: oneOf("rolled_back", "halted"),
});
export type RejectedVersion = Read<typeof RejectedVersion>;

export const TaskClients = record({
  imported: number,
  devices: number,
  sites: listOf(anyText),
  are_devices_suspended: flag,
});
export type TaskClients = Read<typeof TaskClients>;

export const VersionDevices = record({
  version: optional(number),
  devices: number,
});
export type VersionDevices = Read<typeof VersionDevices>;

export const HealthCount = record({
  version: optional(number),
  health: oneOf("healthy", "waiting", "absent", "silent", "unhealthy", "only_trains"),
  devices: number,
});
export type HealthCount = Read<typeof HealthCount>;

export const TaskFleet = record({
  total: number,
  suspended: number,
  is_exact: flag,
  versions: listOf(VersionDevices),
  health: listOf(HealthCount),
  examples: number,
  counted_at: optional(anyText),
});
export type TaskFleet = Read<typeof TaskFleet>;

export const Work = record({
  kind: oneOf("run", "training", "promotion", "attempt"),
  id: anyText,
  name: anyText,
  started_at: anyText,
  sentence: anyText,
  waiting: optional(Waiting),
  version: optional(number),
  run: optional(RunEntry),
});
export type Work = Read<typeof Work>;

export const Subject = record({
  kind: oneOf("task", "run", "training", "version", "rollout", "schedule", "devices", "device"),
  name: anyText,
  id: optional(anyText),
  version: optional(number),
});
export type Subject = Read<typeof Subject>;

export const Need = record({
  code: oneOf("drift", "evaluation", "unhealthy_devices", "schedule_paused", "schedule_problem", "schedule_waits", "rollout_halted", "rollout_waits", "rollout_partial", "still_served", "run_failed", "poor_version", "device_unhealthy", "device_absent", "device_silent"),
  subject: Subject,
  sentence: anyText,
  is_urgent: orElse(flag, false),
  since: optional(anyText),
});
export type Need = Read<typeof Need>;

export const NextStep = record({
  code: oneOf("solve_problem", "follow_run", "follow_training", "follow_promotion", "follow_attempt", "follow_rollout", "unknown", "compare", "promote", "roll_out", "extend_rollout", "restore_devices", "add_devices", "train", "train_again", "resume_schedule", "set_schedule", "try_model", "show_devices", "show_version", "show_runs"),
  title: anyText,
  sentence: anyText,
  subject: Subject,
  beside: optional(number),
});
export type NextStep = Read<typeof NextStep>;

export const Gap = record({
  source: oneOf("versions", "rollouts", "runs", "trainings", "promotions", "clients", "sites", "devices", "attention", "schedules", "monitoring"),
  sentence: anyText,
});
export type Gap = Read<typeof Gap>;

export const TaskState = record({
  task: anyText,
  title: optional(anyText),
  condition: oneOf("needs_attention", "running", "unknown", "live", "rolled_out", "not_promoted", "ready_to_train", "suspended", "no_clients", "no_model"),
  newest: optional(VersionSummary),
  live: optional(VersionSummary),
  rollout: optional(RolloutDocument),
  offered: optional(OfferedVersion),
  rejected: optional(RejectedVersion),
  clients: optional(TaskClients),
  devices: optional(TaskFleet),
  running: listOf(Work),
  latest_run: optional(RunEntry),
  schedules: listOf(ScheduleEntry),
  needs: listOf(Need),
  next_step: NextStep,
  step_without_comparison: optional(NextStep),
  gaps: listOf(Gap),
});
export type TaskState = Read<typeof TaskState>;

export const NumberedRun = record({
  run_id: anyText,
  number: number,
  caused_by: optional(anyText),
  started_at: anyText,
});
export type NumberedRun = Read<typeof NumberedRun>;

export const TaskStates = record({
  tasks: listOf(TaskState),
  can_roll_out: flag,
  has_endpoints: flag,
  gaps: listOf(Gap),
  runs: optional(listOf(NumberedRun)),
  monitoring: optional(Monitoring),
});
export type TaskStates = Read<typeof TaskStates>;

export const ChangeSubject = record({
  kind: oneOf("task", "run", "device"),
  id: anyText,
  name: anyText,
});
export type ChangeSubject = Read<typeof ChangeSubject>;

export const Change = record({
  id: anyText,
  at: anyText,
  kind: oneOf("person", "script", "site", "device", "invited", "command", "automatic"),
  who: anyText,
  action: anyText,
  details: mapOf(anyText),
  result: oneOf("done", "refused", "unknown"),
  error: optional(anyText),
  task: optional(anyText),
  sentence: anyText,
  subjects: listOf(ChangeSubject),
});
export type Change = Read<typeof Change>;

export const ChangesDocument = record({
  changes: listOf(Change),
  next: optional(anyText),
});
export type ChangesDocument = Read<typeof ChangesDocument>;
