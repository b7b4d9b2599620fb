/*
 * A fork and its join, on one key and one counter.
 *
 * The ordered side is a single committed state; set.pml justifies that. The
 * fork starts from a copy of it. Its delivery may be delayed and repeated, and
 * the primary that has taken it may be replaced before the join commits.
 * Stamps come from one clock, so there is no skew.
 *
 * The fork stands for W or more nodes, which may be silent for any time. The
 * tombstones may exceed their budget at any step. With CACHE, the policy may
 * evict the key when a late write arrives.
 */
#define WRITES 4

mtype = {ABSENT, VALUE, TOMBSTONE};
typedef Cell {
    mtype kind = ABSENT;
    byte stamp
};

byte clock;

/* The ordered side. */
Cell ordered;
byte floor, evicted_through, purged_through, shed_through;
byte receipt; /* the newest provisional write that the key has met */
byte delivered_through; /* the fork has nothing older that is not joined */
byte base, joined_share; /* the counter is their sum */

/* The fork. Only its provisional cell and its own share are its to deliver. */
bool is_forked, is_provisional, has_been_forgotten;
Cell forked;
byte forked_base, share, acknowledged_share;

/* A delivery in transit, and one that a primary has joined but not committed. */
Cell sent, joining;
byte sent_share, joining_share;
bool is_sent, is_joining, has_failed_over;

/* What clients were told. */
Cell latest;          /* the last write on either side */
byte latest_ordered;  /* the stamp of the last one that the ordered side had */
bool may_be_evicted;
bool may_revive; /* a tombstone was shed before an older write arrived */
bool has_passed_quarter;
byte joined_through; /* a cell up to here is a redelivery */
byte increments;
bool has_tail; /* an increment that only the future fork has applied */
byte lost_stamp; /* of a write in that tail which nobody resends */

#define COPY(to, from) to.kind = from.kind; to.stamp = from.stamp
#define RAISE(stamp, to) stamp = (to > stamp -> to : stamp)
#define CLEAR(cell) cell.kind = ABSENT; cell.stamp = 0

inline write(cell, what)
{
    clock++;
    cell.kind = what;
    cell.stamp = clock;
    COPY(latest, cell)
}

#ifdef NO_EVICTED_THROUGH
#define IS_EVICTED(cell) false
#else
#define IS_EVICTED(cell) (ordered.kind == ABSENT && cell.stamp <= evicted_through)
#endif

#ifdef ACCEPT_BELOW_HORIZON
#define IS_TOO_OLD(cell) false
#else
#define IS_TOO_OLD(cell) (cell.stamp <= purged_through)
#endif

#ifdef NO_FLOOR
#define IS_FLUSHED(cell) false
#else
#define IS_FLUSHED(cell) (cell.stamp <= floor)
#endif

/* A provisional tombstone may have arrived after a later one was shed. */
#ifdef TRUST_LATE_TOMBSTONE
#define PROVES_NOTHING (ordered.kind == ABSENT)
#else
#define PROVES_NOTHING (ordered.kind == ABSENT || \
                        (ordered.kind == TOMBSTONE && ordered.stamp == joined_through))
#endif

#if defined(CACHE) && !defined(KEEP_LATE_WRITES)
#define EVICTS_LATE(cell) (cell.kind == VALUE && cell.stamp > ordered.stamp && \
                           cell.stamp <= shed_through && PROVES_NOTHING)
#else
#define EVICTS_LATE(cell) false
#endif

inline commit_join()
{
    if
    :: EVICTS_LATE(joining) ->
        may_be_evicted = true;
        ordered.stamp = (ordered.kind == ABSENT -> 0 : joining.stamp)
    :: joining.stamp > ordered.stamp && !IS_FLUSHED(joining) &&
       !IS_EVICTED(joining) && !IS_TOO_OLD(joining) && !EVICTS_LATE(joining) ->
        /* A redelivery undoes nothing. */
        assert(joining.stamp > joined_through || has_passed_quarter);
        COPY(ordered, joining);
        RAISE(latest_ordered, joining.stamp)
    :: else
    fi;
    RAISE(joined_through, joining.stamp);
#ifndef NO_RECEIPTS
    if
    :: ordered.kind != ABSENT -> RAISE(receipt, joining.stamp)
    :: else
    fi;
#endif
    joined_share =
        (joining_share > joined_share -> joining_share : joined_share)
}

/* The fork may drop what it delivered, unless it has written again since. */
inline release()
{
    is_provisional = is_provisional && forked.stamp != joining.stamp;
    acknowledged_share =
        (joining_share > acknowledged_share -> joining_share : acknowledged_share)
}

inline end_join()
{
    is_joining = false;
    CLEAR(joining);
    joining_share = 0
}

#define HAS_DELIVERED (!is_provisional && acknowledged_share >= share)

inline check()
{
    /* No resurrection: a value that was replaced or deleted never returns. */
    assert(ordered.kind != VALUE || ordered.stamp >= latest_ordered ||
           may_revive);
    assert(lost_stamp == 0 || ordered.stamp != lost_stamp);
    /* No double count. */
    assert(base + joined_share <= increments);
    /* Convergence on the last write, with two permitted exceptions. */
    if
    :: HAS_DELIVERED && !is_joining ->
        assert(base + joined_share + has_tail == increments);
        assert((latest.kind == VALUE -> ordered.stamp == latest.stamp :
                                        ordered.kind != VALUE || may_revive) ||
               (may_be_evicted && ordered.kind != VALUE) || has_been_forgotten)
#ifdef REACH_END
        ; assert(!(clock == WRITES && has_failed_over && purged_through > 0 &&
                   joined_share > 0 && base > 0 && ordered.kind == VALUE &&
                   ordered.stamp == forked.stamp))
#endif
    :: else
    fi
}

#define STEP(guard) :: d_step { guard ->
#define DONE ; check(); skip }
#define MAY_WRITE (clock < WRITES)

#ifdef CACHE
#define MAY_COUNT false /* the policy does not affect this counter */
#else
#define MAY_COUNT true
#endif

#ifdef JOIN_ORDERED_CELLS
#define HAS_CELL true
#else
#define HAS_CELL is_provisional
#endif

#ifdef CUMULATIVE_SHARE
#define SHARE (share + forked_base)
#else
#define SHARE share
#endif

#ifdef PURGE_AT_ONCE
#define MAY_PURGE true
#else
#define MAY_PURGE (ordered.stamp <= delivered_through)
#endif

#ifdef WAIT_FOR_SILENT
#define MAY_SHED (receipt == 0 && !is_provisional)
#else
#define MAY_SHED (receipt == 0)
#endif

inline shed()
{
#ifdef CACHE
    RAISE(shed_through, ordered.stamp);
#else
    may_revive = may_revive || has_passed_quarter ||
                 (is_provisional && forked.stamp > joined_through);
#endif
#ifdef SHED_MOVES_HORIZON
    purged_through = clock; /* for another key of the slot */
#endif
    CLEAR(ordered)
}

init
{
    do
    STEP(MAY_WRITE) write(ordered, VALUE); latest_ordered = clock DONE
    STEP(MAY_WRITE) write(ordered, TOMBSTONE); latest_ordered = clock DONE
    STEP(MAY_WRITE) /* FLUSHALL */
        write(ordered, ABSENT);
        ordered.stamp = 0;
        floor = clock;
        latest_ordered = clock DONE
    STEP(ordered.kind == VALUE) /* eviction */
        evicted_through = ordered.stamp;
        may_be_evicted = true;
        CLEAR(ordered) DONE
    STEP(ordered.kind == TOMBSTONE && MAY_PURGE)
#ifndef PURGE_AT_ONCE
        RAISE(purged_through, ordered.stamp);
#endif
        CLEAR(ordered) DONE
    STEP(ordered.kind == TOMBSTONE) /* over the budget */
        if
        :: MAY_SHED -> shed()
        :: else
        fi;
        /* Only keys that took a provisional write use more memory. */
        assert(ordered.kind == ABSENT || joined_through > 0) DONE
    STEP(ordered.kind == TOMBSTONE && receipt > 0)
        has_passed_quarter = true;
        shed() DONE
    STEP(receipt > 0 && receipt <= delivered_through)
#ifndef RECEIPT_ENDS_EARLY
        RAISE(purged_through, receipt);
#endif
        receipt = 0 DONE
    STEP(!is_provisional && is_sent) /* the last copy in transit is gone */
        is_sent = false;
        CLEAR(sent);
        sent_share = 0 DONE
    STEP(!is_provisional) delivered_through = clock DONE
    STEP(is_provisional && !has_been_forgotten) /* its holder is removed */
        has_been_forgotten = true;
        delivered_through = clock DONE

    /* The fork may begin at an old primary with a SET that lost the election,
     * or with an INCR that its coordinator then resends to the ordered side. */
    STEP(!is_forked) is_forked = true; COPY(forked, ordered) DONE
    STEP(!is_forked && MAY_WRITE)
        is_forked = true;
        clock++;
        forked.kind = VALUE;
        forked.stamp = clock;
        lost_stamp = clock DONE
    STEP(MAY_COUNT && !is_forked && increments == 0)
        increments++;
        forked_base++;
        has_tail = true DONE
    STEP(is_forked && has_tail) has_tail = false; base++ DONE

    STEP(is_forked && MAY_WRITE) write(forked, VALUE); is_provisional = true DONE
    STEP(is_forked && MAY_WRITE)
        write(forked, TOMBSTONE);
        is_provisional = true DONE
    STEP(MAY_COUNT && is_forked && share == 0) share++; increments++ DONE

    STEP(is_forked)
        is_sent = true;
        sent.kind = (HAS_CELL -> forked.kind : ABSENT);
        sent.stamp = (HAS_CELL -> forked.stamp : 0);
        sent_share = SHARE DONE
    STEP(is_sent && !is_joining)
        is_joining = true;
        COPY(joining, sent);
        joining_share = sent_share;
#ifdef RELEASE_BEFORE_COMMIT
        release();
#endif
        skip DONE
    STEP(is_joining) commit_join(); release(); end_join() DONE
    STEP(is_joining && !has_failed_over) has_failed_over = true; end_join() DONE
    od
}
