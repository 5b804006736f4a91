/** Limits of the service, with the same values as in `edgetrain/limits.py` (a test compares them). */
export const IMAGE_BYTES = 4_500_000;
export const IMAGE_SIDE = 4_096;
/** The service scales larger images down to this size before detection. */
export const DETECTION_SIDE = 1_024;
/** A detector reports up to this many objects, unless its task has room for more. */
export const USUAL_DETECTIONS = 100;
export const NAME_CHARACTERS = 255;
/** Maximum number of boxes in a correction. */
export const MAX_OBJECTS = 256;
export const PREDICTION_BYTES = 4_000_000;
export const PREDICTION_FILE_BYTES = 80_000_000;

/** Larger files are refused before they are decoded, which would need too much memory on a phone. */
export const FILE_BYTES = 80_000_000;
/** A larger model is downloaded only when the user asks for it, and only if the device has the memory. */
export const MAX_UNASKED_MODEL_BYTES = 30_000_000;
/** Detections are requested from this score, or from a version's lower threshold. The slider only hides some. */
export const MIN_SCORE = 0.2;
/** An idle endpoint needs time to start. After this time, the page says so. */
export const PATIENCE_MILLISECONDS = 4_000;
/** Timeout of a request. API Gateway itself gives up after 30 s. */
export const REQUEST_MILLISECONDS = 40_000;
