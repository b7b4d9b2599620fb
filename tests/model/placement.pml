/*
 * A co-location rule moves one key from slot 0 to slot 1, and back.
 *
 * Each slot is a replica set, reduced to its committed value. Any node may be
 * its primary, and acts on the last layout that it has learned. Layouts are
 * agreed, so there is one history of them. README has the rules.
 */
#define NODES 2
#define CHANGES 2
#define WRITES 2
#define LAYOUTS (4 * CHANGES + 1)

#define STABLE 0
#define PENDING 1
#define HOLDING 2
#define CLEANING 3

byte phase[LAYOUTS], change[LAYOUTS];
bit home[LAYOUTS]; /* the key's slot */
byte last, known[NODES];

byte slot[2], disk[2]; /* 0: absent; later writes have higher values */
byte acked, writes;
byte cell[NODES]; /* a provisional write, with the slot that it is kept in */
bit cell_slot[NODES];

byte step;
bit is_driver, answered[NODES];
bit copy_sent, copy_awaited, copy_slot; /* a copy on its way */
byte copy_value, copy_change;

#define HOME(n) home[known[n]]
#define SERVES(n) (phase[known[n]] != HOLDING)
#define NO_CELLS (cell[0] == 0 && cell[1] == 0)

#ifdef CONFIRM_WITH_CELLS
#define IS_READY(n) true
#else
#define IS_READY(n) (cell[n] == 0 || phase[last] == CLEANING)
#endif
#ifdef STORE_IN_ANY_PHASE
#define MAY_STORE(at) true
#else
#define MAY_STORE(at) (phase[at] == HOLDING && change[at] == copy_change)
#endif
#ifdef TAKE_HELD_CELLS
#define TAKES(n) true
#else
#define TAKES(n) SERVES(n)
#endif
#ifdef EXPIRE_HELD_KEY
#define EXPIRES(n) true
#else
#define EXPIRES(n) SERVES(n)
#endif
/* HOLDING, from step 1: round, copy, round. CLEANING: drop, round, drop, round. */
#define IN_ROUND                                                               \
    ((phase[last] == PENDING && step == 0) ||                                  \
     (phase[last] == HOLDING && is_driver && (step == 1 || step == 3)) ||       \
     (phase[last] == CLEANING && (step == 1 || step == 3)))

inline go_to(next)
{
    step = next;
    answered[0] = 0;
    answered[1] = 0
}

inline decide(to, at)
{
    last++;
    phase[last] = to;
    home[last] = at;
    change[last] = change[last - 1] + (to == PENDING);
    is_driver = (to == HOLDING);
    copy_awaited = 0;
    go_to((to == HOLDING -> 1 : 0))
}

active [NODES] proctype node()
{
    bit at;

    do
    :: d_step { known[_pid] < last -> known[_pid]++ }
    :: d_step {
        SERVES(_pid) && writes < WRITES ->
        writes++;
        acked = writes;
        slot[HOME(_pid)] = acked;
        disk[HOME(_pid)] = acked
    }
    :: d_step { /* DEL or a reported expiry, and the tombstone is purged */
        EXPIRES(_pid) && acked != 0 && NO_CELLS ->
        acked = 0;
        slot[HOME(_pid)] = 0;
        disk[HOME(_pid)] = 0
    }
    :: d_step { SERVES(_pid) && NO_CELLS -> assert(slot[HOME(_pid)] == acked) }
    :: d_step { /* a provisional write, of which only the other copy survives */
        SERVES(_pid) && TAKES(1 - _pid) && writes < WRITES && NO_CELLS ->
        writes++;
        acked = writes;
        cell[1 - _pid] = acked;
        cell_slot[1 - _pid] = HOME(1 - _pid)
    }
    :: d_step { /* delivery; a stray is dropped */
        cell[_pid] != 0 && TAKES(_pid) ->
        at = cell_slot[_pid];
        if
        :: at == HOME(_pid) && cell[_pid] > slot[at] ->
            slot[at] = cell[_pid];
            disk[at] = cell[_pid]
        :: else
        fi;
        cell[_pid] = 0;
        cell_slot[_pid] = 0;
        at = 0
    }
    :: d_step {
        IN_ROUND && !answered[_pid] && known[_pid] == last && IS_READY(_pid) ->
        answered[_pid] = 1;
#ifndef CONFIRM_WITHOUT_SYNC
        disk[0] = slot[0];
        disk[1] = slot[1]
#endif
    }
    :: d_step { /* the copy arrives, perhaps long after it was given up */
        copy_sent && MAY_STORE(known[_pid]) ->
        if
        :: copy_value != 0 -> slot[copy_slot] = copy_value
        :: else
        fi;
        copy_sent = 0;
        if
        :: copy_awaited -> copy_awaited = 0; go_to(3)
        :: else
        fi
    }
    :: d_step {
        phase[last] == CLEANING && (step == 0 || step == 2) &&
            known[_pid] == last ->
#ifdef DROP_ONCE
        if
        :: step == 0 -> slot[1 - HOME(_pid)] = 0
        :: else
        fi;
#else
        slot[1 - HOME(_pid)] = 0;
#endif
        go_to(step + 1)
    }
    od
}

active proctype leader()
{
    do
    :: d_step {
        phase[last] == STABLE && change[last] < CHANGES ->
        decide(PENDING, home[last - 1])
    }
    :: d_step {
#ifdef ROUND_OF_SOME
        IN_ROUND && (answered[0] || answered[1]) ->
#else
        IN_ROUND && answered[0] && answered[1] ->
#endif
        go_to(step + 1)
    }
    :: d_step {
        phase[last] == PENDING && step == 1 -> decide(HOLDING, home[last - 1])
    }
    :: d_step {
        phase[last] == HOLDING && is_driver && step == 2 && !copy_sent ->
        copy_sent = 1;
        copy_awaited = 1;
        copy_value = slot[home[last]];
        copy_slot = 1 - home[last];
        copy_change = change[last]
    }
#ifdef SWITCH_IN_DOUBT
    :: d_step { copy_awaited -> copy_awaited = 0; go_to(3) }
#endif
    :: d_step {
        phase[last] == HOLDING && is_driver && step == 4 ->
        decide(CLEANING, 1 - home[last - 1])
    }
    :: d_step { phase[last] == PENDING -> decide(STABLE, home[last - 1]) }
    :: d_step { phase[last] == HOLDING -> decide(CLEANING, home[last - 1]) }
    :: d_step {
        phase[last] == CLEANING && step == 4 ->
        decide(STABLE, home[last - 1]);
#ifdef REACH_END
        assert(!(last == LAYOUTS - 1 && home[4] == 1 && home[last] == 0 &&
                 acked == WRITES))
#endif
    }
    :: d_step { /* another leader */
        is_driver = 0;
        copy_awaited = 0;
        go_to(0)
    }
    :: d_step { /* power loss; client writes count as synced */
        slot[0] = disk[0];
        slot[1] = disk[1];
        is_driver = 0;
        copy_awaited = 0;
        go_to(0)
    }
    od
}
