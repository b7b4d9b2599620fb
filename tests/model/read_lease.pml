/*
 * Read leases in a set of three owners (src/cluster/replication/log/README).
 *
 * Owner 0 leads tenure 1, and owner 1 may win tenure 2. Each tenure has one
 * entry, so a position is the number of its tenure, or 0. HOLDER takes leases
 * from GRANTOR any number of times. A timer is the number of ticks that are
 * left. Requests and grants carry the timer that began with the request.
 *
 * FAULTS: one of the two restarts with less of the log than it had.
 * REMOTE: the holder is in another data centre.
 * FROZEN: the holder's clock may stand still; reads are not checked.
 */
#ifndef HOLDER
#define HOLDER 2
#endif
#ifndef GRANTOR
#define GRANTOR 1
#endif
#ifndef Q
#define Q 2
#endif
#ifndef FAULTS
#define FAULTS 0
#endif
#ifndef TENURES
#define TENURES 2
#endif
#define TICKS 1

typedef Status {
    unsigned promise : 2 = 1;
    unsigned position : 2;
    unsigned synced : 2;
    bit names_holder
}

Status own[3], heard[3];
unsigned claim : 2;         /* the grantor's position before an orderly stop */
unsigned holder_commit : 2;
unsigned visible : 2;       /* the latest position that a client has seen */
unsigned request : 2, grant : 2, lease : 2, obligation : 2; /* timers */
unsigned needs : 2;         /* the position in the grant */
bit has_request, has_grant, has_release;
bit may_have_lost;          /* the grantor */
bit is_old_run;             /* heard[HOLDER] is from before a restart */
bit has_failed;
bit is_elected, first_survives, first_was_visible;
hidden byte step, is_done;

#define max(a, b) ((a) > (b) -> (a) : (b))
#define seen(at, of, field) (at == of -> own[of].field : heard[of].field)
#define is_lost(o) (o == GRANTOR && may_have_lost)
#define rank(o) max(own[o].position, (o == GRANTOR -> claim : 0))

#if defined(COMMIT_WITHOUT_HOLDER)
#define is_capped(at) false
#elif defined(ONLY_PRIMARY_CAPS)
#define is_capped(at) \
    (at + 1 == own[at].promise && seen(at, GRANTOR, names_holder))
#else
#define is_capped(at) seen(at, GRANTOR, names_holder)
#endif
#define acknowledges(at, of) \
    (seen(at, of, promise) == own[at].promise && \
     seen(at, of, synced) == own[at].promise && \
     (of != GRANTOR || !is_capped(at) || \
      seen(at, HOLDER, position) == own[at].promise))
#define commits(at) (own[at].position == own[at].promise && \
    acknowledges(at, 0) + acknowledges(at, 1) + acknowledges(at, 2) >= Q)

#if defined(REMOTE) || Q == 1
#define is_eligible false
#else
#define is_eligible true
#endif
#ifdef GRANT_TO_ANY
#define may_grant (!may_have_lost)
#elif defined(LOST_COPY_GRANTS)
#define may_grant is_eligible
#else
#define may_grant (is_eligible && !may_have_lost)
#endif

inline expose(entry)
{
    visible = max(visible, entry);
    first_was_visible = first_was_visible || entry == 1
}

inline count_down(timer) { timer = (timer > 0 -> timer - 1 : 0) }

inline oblige(ticks)
{
    obligation = ticks;
    own[GRANTOR].names_holder = obligation > 0
}

inline tick_grantor()
{
    count_down(obligation);
    own[GRANTOR].names_holder = obligation > 0
}

/* A status that names the holder also tells of its run. Whoever gets it
 * discards the status of an earlier run. */
inline learn_run()
{
#ifndef TRUST_EARLIER_RUN
    if
    :: is_old_run ->
        heard[HOLDER].position = 0; heard[HOLDER].synced = 0;
        is_old_run = false
    :: else
    fi
#else
    skip
#endif
}

inline send_status(o)
{
    heard[o].promise = own[o].promise;
    heard[o].position = own[o].position;
    heard[o].synced = own[o].synced;
    heard[o].names_holder = own[o].names_holder;
    is_old_run = is_old_run && o != HOLDER
}

/* Only the holder's disk can be behind its copy. */
inline append(o)
{
    own[o].position = own[o].promise;
    own[o].synced = (FAULTS && o == HOLDER -> own[o].synced : own[o].promise);
    claim = (o == GRANTOR -> 0 : claim)
}

inline restart_grantor()
{
#if defined(RESTART_FORGETS_GRANTS)
    oblige(0)
#elif defined(RESTART_NAMES_ANY)
    oblige(TICKS)
#else
    oblige(is_eligible * TICKS)
#endif
}

inline empty_grantor()
{
    own[GRANTOR].position = 0; own[GRANTOR].synced = 0;
    has_failed = true;
    restart_grantor()
}

inline drop_lease()
{
    lease = 0;
#ifndef USE_AFTER_RELEASE
    request = 0; grant = 0
#endif
}

inline owner(o)
{
    if
    :: d_step { send_status(o) }
    :: d_step {
        TENURES == 2 && own[o].promise == 1 && !is_lost(o);
        own[o].promise = 2;
#ifdef PROMISE_FORGETS_GRANTS
        oblige((o != GRANTOR) * obligation)
#endif
    }
    :: d_step {
        !is_lost(o) && (own[o].promise == 2 -> is_elected
                                             : o == 0 || own[0].position == 1);
        append(o)
    }
    :: d_step {
        commits(o) -> expose(own[o].position);
        holder_commit = (o == HOLDER -> own[o].position : holder_commit)
    }
    fi
}

/*
 * From now on the primary hears nothing from the holder, which keeps asking.
 * Q other owners must commit within one lease, or at once if the holder
 * may have none.
 */
#if defined(RENEW_WHILE_HELD)
#define renews true
#elif defined(JUDGE_BY_HOLDER)
#define renews (own[HOLDER].position >= own[GRANTOR].position)
#else
#define renews is_done
#endif

inline check_progress()
{
    append(0);
#if Q > 1
    append(3 - HOLDER);
#endif
    is_done = false;
    for (step : 0 .. (is_eligible -> 2 * TICKS : 0)) {
        if
        :: may_grant && step > 0 && renews -> oblige(TICKS)
        :: else
        fi;
        send_status(3 - HOLDER);
        is_done = is_done || commits(0);
        tick_grantor()
    }
    assert(is_done)
}

active proctype set()
{
    do
    :: owner(0)
    :: owner(1)
    :: owner(2)
    :: d_step {
        !is_elected && !is_lost(1) && !is_lost(2) && own[1].promise == 2 &&
        own[2].promise == 2 && own[1].position >= max(rank(1), rank(2)) &&
        (Q > 1 || (own[0].promise == 2 && own[1].position >= rank(0)));
        is_elected = true; first_survives = own[1].position == 1;
        append(1)
    }
    :: d_step {
        count_down(request); count_down(grant); count_down(lease);
        tick_grantor()
    }
#if defined(FROZEN) || defined(CLOCK_STANDS_STILL)
    :: d_step { tick_grantor() }
#endif

    /* The holder. Its later message replaces one that has not arrived. */
    :: d_step { has_request = true; has_release = false; request = TICKS }
    :: d_step { has_request = false; has_release = true; drop_lease() }
    :: d_step {
#ifdef USE_BEFORE_CATCHING_UP
        has_grant;
#else
        has_grant && own[HOLDER].position >= needs;
#endif
#ifdef COUNT_FROM_GRANT
        grant = TICKS;
#endif
        lease = max(lease, grant); has_grant = false; grant = 0; needs = 0
    }
    :: d_step {
#ifdef SHOW_UNCOMMITTED
        lease > 0;
#else
        lease > 0 && holder_commit == own[HOLDER].position;
#endif
#ifndef FROZEN
        assert(own[HOLDER].position >= visible);
#endif
#ifdef REACH_END
        assert(!(holder_commit == TENURES && first_was_visible &&
                 has_failed == FAULTS));
#endif
        expose(own[HOLDER].position)
    }

    /* The grantor. It may ignore any request. */
    :: d_step {
        has_request && may_grant -> oblige(TICKS);
        learn_run();
#ifdef GRANT_WITHOUT_CLAIM
        needs = own[GRANTOR].position;
#else
        needs = rank(GRANTOR);
#endif
        has_grant = true; grant = request; has_request = false; request = 0
    }
    :: d_step { has_release -> has_release = false; oblige(0) }
    :: d_step { restart_grantor() }

#if FAULTS
    :: d_step { !has_failed -> claim = own[GRANTOR].position; empty_grantor() }
    :: d_step { !has_failed -> may_have_lost = true; empty_grantor() }
    :: d_step { /* set.pml has the steps of this recovery */
        may_have_lost && own[0].position == 1 &&
        own[0].promise + own[1].promise + own[2].promise == 3;
        may_have_lost = false; append(GRANTOR)
    }
    :: d_step { own[HOLDER].synced = own[HOLDER].position }
    :: d_step {
        !has_failed -> has_failed = true; is_old_run = true;
        own[HOLDER].position = own[HOLDER].synced; holder_commit = 0;
        has_request = false; drop_lease()
    }
#elif HOLDER != 0
    :: d_step {
        own[0].promise == 1 && own[3 - HOLDER].promise == 1;
        check_progress()
    }; break
#endif
    :: assert(!(is_elected && first_was_visible && !first_survives))
    od
}
