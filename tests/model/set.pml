/*
 * One replica set: elections, the commit rule, lost data, orderly restarts,
 * reads and exactly-once writes.
 *
 * A copy applies each entry on receipt, so it is described by its position
 * (tenure, index). It is WHOLE, REPAIRING or LOST.
 *
 * Messages are not queued. Everything that a primary has ever sent stays in
 * logs[tenure], and every vote and acknowledgement stays in votes[] and acks[].
 * Any node may act on them at any later time, also after their sender has
 * restarted. That covers every delay, loss and duplication.
 *
 * The client pipelines two requests on a key that exists: SET NX, which fails,
 * and then DEL. It may resend them to any primary.
 */
#ifndef N
#define N 3 /* owners */
#endif
#ifndef Q
#define Q 2 /* commit quorum */
#endif
#ifndef VOTERS
#define VOTERS N /* the other owners are learners */
#endif
#ifndef TENURES
#define TENURES 3
#endif
#ifndef REQUESTS
#define REQUESTS 2
#endif
#ifndef LOSSES
#define LOSSES 0 /* restarts that lose the data and the promise */
#endif
#ifndef STOPS
#define STOPS 0 /* orderly restarts, which keep the promise and position */
#endif
#ifndef READS
#define READS 0
#endif

#ifndef DIRECT
#define DIRECT 0 /* the read comes from a node outside the set */
#endif

#ifndef THREADS
#define THREADS 0 /* other steps come between a write's admission and entry */
#endif

#ifndef SLOW
#define SLOW N /* the owner whose repair never ends; N: none */
#endif

#define ELECTION (VOTERS - Q + 1) /* also the read quorum */
#define LENGTH (TENURES + REQUESTS + 1)
#define NOBODY N

#define EMPTY 0
#define SET_NX 1
#define DEL 2

#define BIT(n) (1 << (n))
#define BITS(m) ((m & 1) + (m >> 1 & 1) + (m >> 2 & 1) + (m >> 3 & 1))
#ifdef LEARNER_VOTES
#define COUNT(m) BITS(m)
#else
#define COUNT(m) BITS((m & (BIT(VOTERS) - 1)))
#endif
#ifdef LEARNER_COMMITS
#define COMMITTERS N
#else
#define COMMITTERS VOTERS
#endif

/* The upper half of votes[] has promises. Only a learner needs them here. */
#if VOTERS < N && !defined(WIN_WITHOUT_PROMISES)
#define PROMISED(n) (16 << (n))
#define HAS_PROMISES(m) (COUNT((m >> 4)) >= Q)
#else
#define PROMISED(n) 0
#define HAS_PROMISES(m) true
#endif

/* An entry is tenure * 4 + request. Indexes start at 1. */
#define ENTRY(t, i) logs[(t) * (LENGTH + 1) + (i)]
#define TENURE_AT(t, i) (ENTRY(t, i) / 4)
#define ACK(t, n) acks[(t) * N + (n)]
/* A position is tenure * 16 + index, so that positions compare as numbers. */
#define POSITION(t, i) (TENURE_AT(t, i) * 16 + (i))
#define TENURE(p) ((p) / 16)
#define INDEX(p) ((p) % 16)
#define END(t) POSITION(t, length[t])
#define CONTAINS(p, q) \
    (INDEX(q) <= INDEX(p) && POSITION(TENURE(p), INDEX(q)) == (q))

mtype = {WHOLE, REPAIRING, LOST, FOLLOWER, CANDIDATE, PRIMARY};
mtype = {IDLE, ASKING, LOOKED_UP, ANSWERED};

mtype state[N] = WHOLE, role[N] = FOLLOWER;
byte promise[N], position[N];

byte candidate[TENURES + 1] = NOBODY, votes[TENURES + 1];
byte logs[(TENURES + 1) * (LENGTH + 1)], length[TENURES + 1];
byte acks[(TENURES + 1) * N];

/* The recovery of the LOST node. */
byte confirmed_tenure, confirmers, confirmed_end;
/* The tenures that it had stood for, and the owners that know of its restart. */
byte orphaned, informed;

mtype read = IDLE;
byte reader, read_needs, read_asked, read_waits_for, read_result;

byte committed, commit_tenure, losses, stops;

#if THREADS
byte executing[N]; /* the tenure in which a write was admitted, or 0 */
#endif

hidden byte i, k, seen, has_key, whole, damaged;

/* Set `seen` to the requests in a log, and `has_key` to their result. */
inline replay(p)
{
    seen = 0;
    has_key = true;
    for (k : 1 .. INDEX(p)) {
        seen = seen | BIT(ENTRY(TENURE(p), k) % 4);
        if
        :: ENTRY(TENURE(p), k) % 4 == SET_NX -> has_key = true
        :: ENTRY(TENURE(p), k) % 4 == DEL -> has_key = false
        :: else
        fi
    }
}

/* A message from n names the runs that n knows. Among so few owners, that
 * matters only for a learner, because no recovery has to ask one. */
#if VOTERS < N && !defined(MIX_RUNS)
#define TRACKS_RUNS true
byte restarted, uninformed; /* tenures that may still count its earlier run */

inline learn_runs(t, n)
{
    if
    :: (informed & BIT(n)) && (uninformed & BIT(t)) ->
        uninformed = uninformed & ~BIT(t);
        votes[t] = votes[t] & ~(BIT(restarted) | PROMISED(restarted));
        ACK(t, restarted) = 0
    :: else
    fi
}
#define note_restart(n) restarted = n; uninformed = 255
#else
#define TRACKS_RUNS (orphaned != 0)
#define learn_runs(t, n) skip
#define note_restart(n) skip
#endif

inline acknowledge(t, n)
{
    learn_runs(t, n);
    if
    :: INDEX(position[n]) > ACK(t, n) -> ACK(t, n) = INDEX(position[n])
    :: else
    fi;
    whole = 0;
    for (k : 0 .. COMMITTERS - 1) {
        whole = whole + (ACK(t, k) >= INDEX(position[n]))
    }
    if
#ifdef COMMIT_OLDER_TENURES
    :: whole >= Q ->
#else
    :: whole >= Q && TENURE(position[n]) == t ->
#endif
        /* The committed prefix is stable. */
        assert(CONTAINS(position[n], committed) ||
               CONTAINS(committed, position[n]));
        if
        :: INDEX(position[n]) > INDEX(committed) ->
            committed = position[n];
            commit_tenure = t
        :: else
        fi
    :: else
    fi
}

inline append(t, n, request)
{
    length[t]++;
    ENTRY(t, length[t]) = t * 4 + request;
    position[n] = END(t);
    acknowledge(t, n)
}

/* ---- elections ---- */

inline stand(n, t)
{
    learn_runs(t, n);
    candidate[t] = n;
    votes[t] = BIT(n) | PROMISED(n);
    promise[n] = t;
    role[n] = CANDIDATE
}

#ifdef REPAIRING_VOTES_AS_EMPTY
#define VOTES_WITH(n) (state[n] == WHOLE -> position[n] : 0)
#else
#define VOTES_WITH(n) position[n]
#endif

inline hear_of_tenure(n, t)
{
    learn_runs(t, n);
    promise[n] = t;
    role[n] = FOLLOWER;
    if
    :: promise[candidate[t]] == t && role[candidate[t]] == CANDIDATE ->
        votes[t] = votes[t] | PROMISED(n) |
                   (position[candidate[t]] >= VOTES_WITH(n) -> BIT(n) : 0)
    :: else
    fi
}

inline win(n, t)
{
    /* A later primary has everything that is committed. */
    assert(t <= commit_tenure || CONTAINS(position[n], committed));
    role[n] = PRIMARY;
    votes[t] = 0;
    length[t] = INDEX(position[n]);
    for (i : 1 .. length[t]) {
        ENTRY(t, i) = ENTRY(TENURE(position[n]), i)
    }
    append(t, n, EMPTY)
}

/* ---- writes ---- */

inline execute(n, t)
{
    replay(position[n]);
    if
#ifdef NO_ENTRY_WITHOUT_CHANGE
    :: !(seen & BIT(SET_NX)) && !has_key -> append(t, n, SET_NX)
    :: has_key && !(seen & BIT(DEL)) -> append(t, n, DEL)
#else
    :: !(seen & BIT(SET_NX)) && REQUESTS > 0 -> append(t, n, SET_NX)
    :: (seen & BIT(SET_NX)) && !(seen & BIT(DEL)) && REQUESTS > 1 ->
        append(t, n, DEL)
#endif
#ifdef FORGET_REQUEST_IDS
    :: (seen & BIT(DEL)) && length[t] < LENGTH - TENURES + t && !has_key ->
        append(t, n, SET_NX)
#endif
    :: else
    fi
}

/* A repair ends at or after the tenure's first entry, and never before the
 * copy's last whole position. repair.pml has its steps. */
inline end_repair(n, t)
{
    state[n] = WHOLE;
    i = 1;
    do
    :: TENURE(position[n]) < t ->
        position[n] = POSITION(t, i);
        i++
    :: else -> break
    od;
    acknowledge(t, n)
}

/* Other searches overwrite any copy that is behind, so they are safe for every
 * choice. With SLOW, the choice is that of stream.c, and must lead to a commit.
 */
#if SLOW < N
bool is_overdue[N]; /* it is empty, or its repair has taken some ticks */

#ifdef WAIT_FOR_LONG_REPAIR
#define IS_ABSENT(o) false
#else
#define IS_ABSENT(o) is_overdue[o]
#endif
#define IS_OLDER(o, f) \
    (position[o] < position[f] || (position[o] == position[f] && o < f))
#define GOES_BEFORE(o, f) \
    (o != f && promise[o] == promise[f] && state[o] != LOST && \
     ((state[o] == WHOLE && CONTAINS(END(promise[f]), position[o])) || \
      (!IS_ABSENT(o) && (state[o] == REPAIRING || IS_OLDER(o, f)))))
#define MAY_OVERWRITE(f) \
    (commit_tenure == promise[f] || \
     GOES_BEFORE(0, f) + GOES_BEFORE(1, f) + GOES_BEFORE(2, f) < Q)
#else
#define MAY_OVERWRITE(f) true
#endif

/* ---- lost data ---- */

inline lose(n)
{
    losses++;
    note_restart(n);
#if THREADS
    executing[n] = 0;
#endif
    for (i : 1 .. TENURES) {
        orphaned = orphaned | (candidate[i] == n -> BIT(i) : 0)
    }
    informed = (TRACKS_RUNS -> BIT(n) : 0);
    role[n] = FOLLOWER;
    promise[n] = 0;
    position[n] = 0;
#ifdef LOST_COPY_VOTES
    state[n] = WHOLE
#else
    state[n] = LOST
#endif
}

/* Another owner tells the LOST one its promise, and a primary its log's end. */
inline confirm(other)
{
    if
    :: promise[other] != confirmed_tenure ->
        confirmed_tenure = promise[other];
        confirmers = 0;
        confirmed_end = 0
    :: else
    fi;
    confirmers = confirmers | BIT(other);
    informed = (TRACKS_RUNS -> informed | BIT(other) : 0);
    if
    :: role[other] == PRIMARY -> confirmed_end = position[other]
    :: else
    fi
}

#ifdef TRUST_ANY_PRIMARY
#define CONFIRMATIONS 1
#else
#define CONFIRMATIONS ELECTION
#endif

inline recover(n)
{
    state[n] = WHOLE;
    promise[n] = confirmed_tenure;
    position[n] = confirmed_end;
    confirmed_tenure = 0;
    confirmers = 0;
    confirmed_end = 0;
    acknowledge(promise[n], n)
}

#ifdef STOP_WITHOUT_HANDOVER
#define HAS_TAKEN_OVER(other, n) true
#else
#define HAS_TAKEN_OVER(other, n) \
    (state[other] == WHOLE && position[other] >= position[n])
#endif

#ifdef REFILL_FROM_OLDER_COPY
#define MAY_REFILL(n, other) (state[other] == WHOLE)
#else
#define MAY_REFILL(n, other) \
    (state[other] == WHOLE && position[other] >= position[n])
#endif

inline refill(n, other)
{
    state[n] = WHOLE;
    position[n] = position[other];
    if
    :: TENURE(position[n]) > promise[n] -> promise[n] = TENURE(position[n])
    :: else
    fi
}

/* ---- reads ---- */

#ifdef LOST_COPY_ANSWERS_READS
#define ANSWERS_READS(n) true
#else
#define ANSWERS_READS(n) (state[n] == WHOLE)
#endif

#ifdef READ_WITHOUT_WAITING
#define HAS_CAUGHT_UP true
#else
#define HAS_CAUGHT_UP (position[reader] >= read_waits_for)
#endif

#ifdef REPLY_BEFORE_COMMIT
#define MAY_REPLY true
#else
#define MAY_REPLY CONTAINS(committed, read_result)
#endif

#ifdef DIRECT_IGNORES_PROMISE
#define IS_CONFIRMED true
#else
#define IS_CONFIRMED (read_waits_for <= TENURE(read_result))
#endif

inline look_up(n)
{
    read = LOOKED_UP;
    read_result = position[n];
    reader = 0;
    read_asked = 0;
    read_waits_for = 0
}

/* A read shows only what is committed, and all that was when it began. */
inline answer_read()
{
    assert(CONTAINS(committed, read_result));
    assert(INDEX(read_result) >= read_needs);
    read = ANSWERED;
    read_needs = 0;
    read_result = 0
}

/* ---- invariants that hold between any two steps ---- */

inline check()
{
    /* Each request takes effect once, and in order. */
    replay(committed);
    assert(!(seen & BIT(DEL)) || !has_key);

    /* A whole copy has all that is committed. After a loss, the only other copy
     * with a write may be under repair. */
    whole = 0;
    damaged = 0;
    for (i : 0 .. N - 1) {
        whole = whole + (state[i] == WHOLE && CONTAINS(position[i], committed));
        damaged = damaged +
            (state[i] == REPAIRING && CONTAINS(position[i], committed))
    }
#ifdef WHOLE_COPY_AFTER_LOSS
    assert(whole > 0);
#else
    assert(whole > 0 || (losses > 0 && damaged > 0));
#endif
#ifdef REACH_END
    assert(!(commit_tenure == TENURES && losses == LOSSES && stops == STOPS &&
             (seen & BIT(REQUESTS)) && (READS == 0 || read == ANSWERED) &&
             whole == N))
#endif
}

#define STEP(guard) :: d_step { guard ->
#define DONE ; check(); skip }
#define n _pid
#define OWN promise[n]

#ifdef ACCEPT_EARLIER_RUN
#define IS_OF_EARLIER_RUN(t) false
#else
#define IS_OF_EARLIER_RUN(t) ((orphaned & BIT(t)) && (informed & BIT(n)))
#endif
#define FOLLOWS \
    (role[n] == FOLLOWER && length[OWN] > 0 && !IS_OF_EARLIER_RUN(OWN))

#if THREADS && !defined(STEP_DOWN_WHILE_EXECUTING)
#define MAY_STEP_DOWN (executing[n] == 0)
#else
#define MAY_STEP_DOWN true
#endif

#define STEPS_FOR_TENURE(t) \
    STEP(t <= TENURES && t > OWN && state[n] == WHOLE && \
         candidate[t] == NOBODY && MAY_STEP_DOWN) \
        stand(n, t) DONE \
    STEP(t <= TENURES && t > OWN && state[n] != LOST && \
         candidate[t] != NOBODY && MAY_STEP_DOWN) \
        hear_of_tenure(n, t) DONE

#define STEPS_WITH_OWNER(other) \
    STEP(other < N && other != n && state[n] == LOST) \
        confirm(other) DONE \
    STEP(other < N && other != n && stops < STOPS && state[n] == WHOLE && \
         HAS_TAKEN_OVER(other, n) && MAY_STEP_DOWN) \
        stops++; \
        role[n] = FOLLOWER; \
        state[n] = REPAIRING DONE \
    STEP(other < N && stops > 0 && state[n] == REPAIRING && \
         MAY_REFILL(n, other)) \
        refill(n, other) DONE

active [N] proctype owner()
{
    do
    STEPS_FOR_TENURE(1)
    STEPS_FOR_TENURE(2)
    STEPS_FOR_TENURE(3)
    STEPS_FOR_TENURE(4)
    STEPS_WITH_OWNER(0)
    STEPS_WITH_OWNER(1)
    STEPS_WITH_OWNER(2)
    STEPS_WITH_OWNER(3)

    STEP(role[n] == CANDIDATE && COUNT(votes[OWN]) >= ELECTION &&
         HAS_PROMISES(votes[OWN]))
        win(n, OWN) DONE
#if THREADS
    STEP(role[n] == PRIMARY && executing[n] == 0)
        executing[n] = OWN DONE
    STEP(executing[n] != 0)
        execute(n, executing[n]);
        executing[n] = 0 DONE
#elif SLOW < N
    STEP(state[n] == REPAIRING && !is_overdue[n])
        is_overdue[n] = true DONE
    /* Nothing else can happen. A primary that all follow has committed. */
    :: timeout && role[n] == PRIMARY && promise[0] == promise[1] &&
       promise[1] == promise[2] ->
        assert(commit_tenure == OWN)
#else
    STEP(role[n] == PRIMARY)
        execute(n, OWN) DONE
#endif
    STEP(state[n] == WHOLE && FOLLOWS && position[n] != END(OWN) &&
         CONTAINS(END(OWN), position[n]))
        position[n] = POSITION(OWN, INDEX(position[n]) + 1);
        acknowledge(OWN, n) DONE

    /* A copy that is behind, or whose tail has lost, may be repaired. */
    STEP(state[n] == WHOLE && FOLLOWS && position[n] != END(OWN) &&
         MAY_OVERWRITE(n))
        state[n] = REPAIRING DONE
    STEP(state[n] == REPAIRING && FOLLOWS && n != SLOW)
        end_repair(n, OWN) DONE

    STEP(losses < LOSSES)
        lose(n) DONE
    STEP(state[n] == LOST && confirmed_end > 0 &&
         COUNT(confirmers) >= CONFIRMATIONS)
        recover(n) DONE

#if DIRECT
    /* The primary and one other owner answer in either order. */
    STEP(read == IDLE && committed > 0)
        read = ASKING;
        reader = n;
        read_needs = INDEX(committed) DONE
    STEP(read == ASKING && n == reader && role[n] == PRIMARY)
        read = LOOKED_UP;
        read_result = position[n] DONE
    STEP((read == ASKING || read == LOOKED_UP) && n != reader && !read_asked &&
         ANSWERS_READS(n))
        read_asked = true;
        read_waits_for = OWN DONE
    STEP(n == 0 && read == LOOKED_UP && read_asked && IS_CONFIRMED && MAY_REPLY)
        reader = 0;
        read_waits_for = 0;
        answer_read() DONE
#else
    STEP(READS > 0 && read == IDLE && committed > 0)
        read = ASKING;
        reader = n;
        read_asked = BIT(n);
        read_needs = INDEX(committed) DONE
    STEP(read == ASKING && !(read_asked & BIT(n)) &&
         COUNT(read_asked) < ELECTION && ANSWERS_READS(n))
        read_asked = read_asked | BIT(n);
        read_waits_for =
            (position[n] > read_waits_for -> position[n] : read_waits_for) DONE
    STEP(read == ASKING && n == reader && state[n] == WHOLE &&
         COUNT(read_asked) == ELECTION && HAS_CAUGHT_UP)
        look_up(n) DONE
    STEP(n == 0 && read == LOOKED_UP && MAY_REPLY)
        answer_read() DONE
#endif
    od
}
