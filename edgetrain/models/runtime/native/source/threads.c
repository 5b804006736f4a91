/*
 * Crews of threads. A caller borrows a crew for one job, so callers in several threads do not wait for each other.
 * It works on the job itself, and waits only for pieces that have been begun: a helper that gets no processor,
 * or cannot be started, delays nothing.
 */
#include "threads.h"
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdint.h>
#include <time.h>
#include "linkage.h"
#include "subnormals.h"

enum { CREWS = 16, STACK_BYTES = 8 << 20 };     /* macOS would give a thread 512 KB */
/*
 * Nanoseconds for which a waiting thread keeps its processor, and after which it sleeps;
 * and between attempts to start a helper.
 */
enum { SPINNING = 5000, WAKEFUL = 200000, RETRY = 1000000000 };
enum { ABSENT, ASLEEP, AWAKE };

/*
 * The pieces of a thread that nobody has begun, and the job's number of threads:
 * one word, so that a late helper sees both of one job.
 */
typedef struct { _Alignas(8) uint16_t front; uint16_t back; uint32_t threads; } Share;

typedef struct Crew Crew;
typedef struct {
    _Alignas(128) _Atomic Share share;          /* in a cache line of its own */
    atomic_int state;
    uint64_t last_job;                          /* the number of the last job of which the thread did a piece */
    pthread_cond_t wake;
    Crew *crew;
} Seat;

struct Crew {
    _Alignas(128) atomic_int is_taken;
    int is_ready;
    int64_t retry_at;
    pthread_mutex_t lock;                       /* for changes of a seat's state */
    /* The job. A helper reads it only while it has a piece. */
    _Alignas(128) Job *job;
    const void *given;
    long count, pieces;
    uint64_t number;
    atomic_long unfinished;
    Seat seats[MOST_THREADS];                   /* the first is the caller's */
};

static Crew crews[CREWS];
static atomic_llong helped;

static int64_t now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec * 1000000000ll + time.tv_nsec;
}

static void relax(void) {
#ifdef __x86_64__
    __builtin_ia32_pause();
#else
    __asm__ volatile("isb");
#endif
}

static Piece piece_of(long count, long pieces, long index, int thread, int is_new) {
    const long first = count * index / pieces;
    return (Piece){index, first, count * (index + 1) / pieces - first, thread, is_new};
}

static int has_pieces(Seat *seat) {
    const Share share = atomic_load(&seat->share);
    return share.front < share.back;
}

/*
 * Take a piece of a seat's share for `thread`, and return its index or -1.
 * The owner takes the first one, and others the last.
 */
static long taken(Seat *seat, int thread, int is_own) {
    Share share = atomic_load(&seat->share);
    while (share.front < share.back && (uint32_t)thread < share.threads) {
        const Share rest = {share.front + is_own, share.back - !is_own, share.threads};
        if (atomic_compare_exchange_weak(&seat->share, &share, rest)) return is_own ? share.front : rest.back;
    }
    return -1;
}

static void wake(Seat *seat) {
    pthread_mutex_lock(&seat->crew->lock);
    if (seat->state == ASLEEP) seat->state = AWAKE;
    pthread_mutex_unlock(&seat->crew->lock);
    pthread_cond_signal(&seat->wake);
}

/* Do pieces until none is left to begin, and return their number. */
static long work(Crew *crew, int thread) {
    Seat *const own = crew->seats + thread;
    const int threads = (int)((Share)atomic_load(&own->share)).threads;
    long done = 0;
    for (int other = 0; other < threads; other++)
        for (long index; (index = taken(crew->seats + (thread + other) % threads, thread, !other)) >= 0; done++) {
            crew->job(crew->given, piece_of(crew->count, crew->pieces, index, thread, own->last_job != crew->number));
            own->last_job = crew->number;
            if (atomic_fetch_sub(&crew->unfinished, 1) == 1 && crew->seats->state == ASLEEP) wake(crew->seats);
        }
    return done;
}

/*
 * Wait until a helper has pieces. Return 0 if it is to end.
 * While it is awake, it lets other programs have its processor.
 */
static int is_needed(Seat *seat) {
    for (const int64_t begin = now(); !has_pieces(seat);) {
        const int64_t waited = now() - begin;
        if (waited < SPINNING) relax();
        else if (waited < WAKEFUL) sched_yield();
        else {
            struct timespec end;
            clock_gettime(CLOCK_REALTIME, &end);
            end.tv_sec++;
            pthread_mutex_lock(&seat->crew->lock);
            seat->state = ASLEEP;
            while (seat->state == ASLEEP && !has_pieces(seat) &&
                   !pthread_cond_timedwait(&seat->wake, &seat->crew->lock, &end))
                continue;
            const int stays = seat->state == AWAKE || has_pieces(seat);
            seat->state = stays ? AWAKE : ABSENT;
            pthread_mutex_unlock(&seat->crew->lock);
            return stays;
        }
    }
    return 1;
}

static void *help(void *given) {
    Seat *seat = given;
    flush_subnormals();
    while (is_needed(seat)) helped += work(seat->crew, (int)(seat - seat->crew->seats));
    return 0;
}

/* Start a helper, if the system allows it. It blocks all signals, so that they reach Python. */
static void start(Seat *seat) {
    pthread_attr_t settings;
    pthread_t thread;
    sigset_t all, before;
    if (now() < seat->crew->retry_at || pthread_attr_init(&settings)) return;
    pthread_attr_setdetachstate(&settings, PTHREAD_CREATE_DETACHED);
    pthread_attr_setstacksize(&settings, STACK_BYTES);
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    seat->state = AWAKE;
    if (pthread_create(&thread, &settings, help, seat)) {
        seat->state = ABSENT;
        seat->crew->retry_at = now() + RETRY;
    }
    pthread_sigmask(SIG_SETMASK, &before, 0);
    pthread_attr_destroy(&settings);
}

/*
 * Wait for the pieces that helpers have begun. A sleeping caller frees a processor for a helper that has lost its own.
 */
static void await_helpers(Crew *crew) {
    for (const int64_t begin = now(); crew->unfinished && now() - begin < WAKEFUL;) relax();
    if (!crew->unfinished) return;
    pthread_mutex_lock(&crew->lock);
    for (crew->seats->state = ASLEEP; crew->unfinished; crew->seats->state = ASLEEP)
        pthread_cond_wait(&crew->seats->wake, &crew->lock);
    crew->seats->state = AWAKE;
    pthread_mutex_unlock(&crew->lock);
}

/* The child of a fork has none of the threads, and their locks may be held. */
static void forget_crews(void) {
    for (Crew *crew = crews; crew < crews + CREWS; crew++)
        if (crew->is_taken || crew->is_ready) crew->is_taken = crew->is_ready = 0;
}

static int survives_forks;
static void expect_forks(void) { survives_forks = !pthread_atfork(0, 0, forget_crews); }

/* Return a crew that has no job, or 0. */
static Crew *borrowed(void) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, expect_forks);
    for (Crew *crew = crews; survives_forks && crew < crews + CREWS; crew++) {
        if (atomic_exchange(&crew->is_taken, 1)) continue;
        if (!crew->is_ready) {
            crew->lock = (pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER;
            for (int i = 0; i < MOST_THREADS; i++)
                crew->seats[i] = (Seat){.wake = PTHREAD_COND_INITIALIZER, .crew = crew};
            crew->is_ready = 1;
        }
        return crew;
    }
    return 0;
}

void parallel(int threads, long count, long pieces, Job *job, const void *given) {
    if (threads > pieces) threads = (int)pieces;
    if (threads > MOST_THREADS) threads = MOST_THREADS;
    Crew *crew = threads > 1 ? borrowed() : 0;
    if (!crew) {
        for (long index = 0; index < pieces; index++) job(given, piece_of(count, pieces, index, 0, !index));
        return;
    }
    crew->job = job, crew->given = given, crew->count = count, crew->pieces = pieces, crew->number++;
    crew->unfinished = pieces;
    for (int i = 0; i < threads; i++) {
        const Piece own = piece_of(pieces, threads, i, i, 0);
        atomic_store(&crew->seats[i].share,
                     ((Share){(uint16_t)own.first, (uint16_t)(own.first + own.count), (uint32_t)threads}));
    }
    for (Seat *seat = crew->seats + 1; seat < crew->seats + threads; seat++) {
        if (seat->state == ASLEEP) wake(seat);
        if (seat->state == ABSENT) start(seat);
    }
    work(crew, 0);
    await_helpers(crew);
    crew->is_taken = 0;
}

/* Return how many pieces the helpers of this process have done. */
int64_t PUBLIC(threads_helped)(void) { return helped; }
