/*
 * Run the pieces of a job on several threads.
 * The threads belong to the process, and end when they have been idle for a second.
 */
#ifndef EDGETRAIN_THREADS
#define EDGETRAIN_THREADS

#include "linkage.h"

enum { MOST_THREADS = 32, MOST_OF_JOB = 0xffff }; /* threads and pieces of one job */

/*
 * `count` of a job's items, from `first` on. `thread` is 0 for the caller;
 * `is_new` says that it has done no other piece of this job.
 */
typedef struct { long index, first, count; int thread, is_new; } Piece;
typedef void Job(const void *given, Piece piece);

/*
 * Divide `count` items evenly into `pieces`, call `job` for each on at most `threads` threads,
 * and return when all are done. One thread does them in order. Several begin with equal shares of neighbouring pieces,
 * and then take those that the others have not begun.
 */
void parallel(int threads, long count, long pieces, Job *job, const void *given) LINKED(parallel);

#endif
