/*
 * commit.pml - two transactions across two replica sets.
 *
 * Each set has one key, and is taken to be linearizable: a request runs once,
 * as one step, at any time after it was sent. Transaction t reads both keys, and
 * is decided by set t and prepared at the other. It writes both keys, or with
 * SKEW only that of set t. Leases are left out, because safety needs none.
 *
 * With SHORT, nothing is read beforehand: each set reads its key as it prepares
 * or decides. The fence is one from any earlier time, and the client has its
 * reply before FINISH.
 *
 * A coordinator can stop at any step. A primary can ask about a transaction at
 * any time, and a failover forgets what only the primary knew.
 */
#define OTHER(t) (1 - (t))
#define ALL(array, value) (array[0] == value && array[1] == value)

#ifdef SKEW
#define WRITES_OTHER false
#else
#define WRITES_OTHER true
#endif

#ifndef FAILOVERS
#define FAILOVERS 1
#endif

#define NOTHING 0
#define YES 1
#define NO 2

/* By set. */
byte version[2], fence[2];
bool has_fenced[2]; /* in this tenure */
bool is_sealed[2];
byte failovers;

/* By transaction. */
bool is_prepared[2], has_outcome[2];
bool is_decided[2], is_applied[2];
byte seen_own[2], seen_other[2], seen_fence[2];
bool wants_prepare[2], wants_decide[2]; /* requests under way */
byte prepare_reply[2], decide_reply[2];
byte answer[2]; /* to its participant's question */
bool is_settled[2];
bool has_ended[2];

inline finish(t, commits)
{
    if
    :: is_prepared[t] && commits ->
        assert(is_decided[t] && !is_applied[t]);
        is_applied[t] = true;
        version[OTHER(t)] = version[OTHER(t)] + WRITES_OTHER
    :: is_prepared[t] && !commits -> assert(!is_decided[t])
    :: else
    fi;
    is_prepared[t] = false
}

active [2] proctype coordinator()
{
    byte t = _pid;

    seen_fence[t] = fence[t];
#ifndef SHORT
    seen_own[t] = version[t];
    seen_other[t] = version[OTHER(t)];
#endif
    wants_prepare[t] = true;
    if
    :: prepare_reply[t] == YES ->
#ifdef FENCE_AFTER_PREPARE
        seen_fence[t] = fence[t];
#endif
        wants_decide[t] = true;
        if
        :: decide_reply[t] == YES ->
            atomic {
#ifdef SHORT
                /* After the reply, a reader sees the write or waits for it. */
                assert(is_applied[t] || is_prepared[t]);
#endif
                finish(t, true)
            };
            is_settled[t] = true
        :: decide_reply[t] == NO -> atomic { finish(t, false) }
#ifdef DROP_IN_DOUBT
        :: atomic { finish(t, false) }
#endif
        :: decide_reply[t] == YES -> skip
        :: skip
        fi
    :: atomic { finish(t, false) }
    :: skip
    fi;
    has_ended[t] = true
}

/* The steps of both sets for one transaction. */
active [2] proctype primaries()
{
    byte t = _pid - 2, p = OTHER(_pid - 2);

    do
    :: d_step { wants_prepare[t] ->
        wants_prepare[t] = false;
#ifdef SHORT
        seen_other[t] = version[p];
#endif
        prepare_reply[t] = (!is_sealed[p] &&
                            version[p] == seen_other[t] -> YES : NO);
#ifdef READERS_DO_NOT_PREPARE
        skip
#else
        is_prepared[t] = prepare_reply[t] == YES
#endif
    }
    :: d_step { wants_decide[t] ->
        wants_decide[t] = false;
#ifdef SHORT
        seen_own[t] = version[t];
#endif
        if
        :: !is_sealed[t] && version[t] == seen_own[t] &&
#ifndef DECIDE_OVER_LOCKS
           !is_prepared[p] &&
#endif
           fence[t] == seen_fence[t] ->
            /* It is serialized here, so all that it has read is current. */
            assert(version[p] == seen_other[t]);
            assert(!is_decided[p] || is_applied[p] || !WRITES_OTHER);
#ifndef READERS_DO_NOT_PREPARE
            assert(is_prepared[t]);
#endif
            is_decided[t] = true;
            has_outcome[t] = true;
            version[t]++;
            decide_reply[t] = YES
        :: else -> decide_reply[t] = NO
        fi
    }
    :: d_step { is_prepared[t] && answer[t] == NOTHING ->
        answer[t] = (has_outcome[t] -> YES : NO);
#ifndef ASK_WITHOUT_FENCE
        if
        :: !has_outcome[t] -> fence[t]++; has_fenced[t] = true
        :: else
        fi
#endif
    }
    :: d_step { answer[t] != NOTHING && is_prepared[t] ->
        finish(t, answer[t] == YES)
    }
#ifdef FORGET_AT_ONCE
    :: d_step { has_outcome[t] -> has_outcome[t] = false }
#else
    :: d_step { has_outcome[t] && !is_prepared[t] -> is_settled[t] = true }
    :: d_step { has_outcome[t] && is_settled[t] -> has_outcome[t] = false }
#endif
    :: d_step { failovers < FAILOVERS ->
        failovers++;
        is_settled[t] = false;
#ifdef FENCE_SURVIVES_FAILOVER
        /* An earlier primary leads again, with the fence that it had. */
        fence[t] = fence[t] - has_fenced[t];
#else
        fence[t]++;
#endif
        has_fenced[t] = false
    }
    :: d_step {
#ifndef SEAL_WITH_RECORDS
        !has_outcome[t] && !is_prepared[p] &&
#endif
        !is_sealed[t] ->
        is_sealed[t] = true;
        has_outcome[t] = false;
        is_prepared[p] = false
    }
    :: timeout -> break
    od;

    /* Nothing is left to do, so nothing may be left open. */
    assert(has_ended[t] && !is_prepared[t] && !has_outcome[t]);
#ifndef READERS_DO_NOT_PREPARE
    assert(is_decided[t] == is_applied[t]);
#endif
#ifdef REACH_END
    assert(!ALL(is_decided, true));
#endif
}
