/* Run a network's jobs on its threads. */
#include "pieces.h"
#include "network.h"
#include "threads.h"

typedef struct { const Pass *pass; Part *part; } Call;

static void call(const void *given, Piece piece) {
    const Call *c = given;
    c->part(c->pass, piece);
}

void split(const Pass *pass, Part *part, long count, long pieces) {
    if (pieces == 1) { part(pass, (Piece){0, 0, count, 0, 1}); return; }
    if (pass->node) pass->node->splits++;
    parallel(pass->net->about.threads, count, pieces, call, &(Call){pass, part});
}
