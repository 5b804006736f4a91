/*
 * The losses `centres`, `regions` and `soft_regions` of a detector.
 * Their modules in `edgetrain/tasks/compiler/lowering/` explain them.
 */
#ifndef EDGETRAIN_DETECTION
#define EDGETRAIN_DETECTION

#include "linkage.h"
#include "network.h"
#include "room.h"

/* Take the scratch memory for a network with this output. */
void lay_detection(Shape out, Room *scratch) LINKED(lay_detection);
/* Return the loss of one image's output z for its objects, and write `rate` times its gradient to d. */
double detection_loss(const Network *net, Room scratch, Shape out, const float *z, const float *objects, float rate,
                      float *d) LINKED(detection_loss);

#endif
