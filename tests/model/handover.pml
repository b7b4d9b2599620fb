/*
 * Slots pass from one generation of replica sets to the next (src/cluster/replication/host).
 *
 * set.pml covers messages and rival primaries. Here an election is one step, a
 * set has at most one primary, and a follower takes all its entries at once.
 *
 * A set numbers its entries as they are made, and a copy's log has a bit for
 * each. So logs compare as positions do, and a prefix is a subset. A node's
 * `keys` have a bit for each write. Groups of nodes are bit masks too.
 *
 * There is one process for each set and node. After every step, react() does
 * what the nodes do at once, and survey() finds the steps that are then due.
 */
#define A 1
#define B 2
#define C 4
#define D 8
#define X 3  /* the writes to one slot */
#define Y 12 /* and to the other */

#ifndef OLD
#define OLD (A | B | C) /* the members at first */
#endif

#if defined(SPLIT) /* {A,B,C} to {A,B,C,D} and {A,B,C} */
#define SETS 3
#define LAST 1
#define GENERATION(s) ((s) > 0)
#define MEMBERS(s) ((s) == 0 -> OLD : ((s) == 1 -> OLD | D : A | B | C))
#define SLOTS(s) ((s) == 0 -> X | Y : ((s) == 1 -> X : Y))
#elif defined(MERGE) /* {A,B,C,D} and {A,B,C} to {A,B,C} */
#define SETS 3
#define LAST 1
#define GENERATION(s) ((s) > 1)
#define MEMBERS(s) ((s) == 0 -> OLD | D : OLD)
#define SLOTS(s) ((s) == 2 -> X | Y : ((s) == 0 -> X : Y))
#elif defined(CANCEL) /* {A,B,C} to {A,B,C,D}, and back */
#define SETS 3
#define LAST 2
#define GENERATION(s) (s)
#define MEMBERS(s) ((s) == 1 -> OLD | D : OLD)
#define SLOTS(s) X
#else /* {A,B,C} to {A,B,C} */
#define SETS 2
#define LAST 1
#define GENERATION(s) (s)
#define MEMBERS(s) OLD
#define SLOTS(s) X
#endif

#ifndef Q
#define Q 2 /* commit quorum */
#endif
#ifndef WRITES
#define WRITES 1 /* at most 2 */
#endif
#ifndef ELECTIONS
#define ELECTIONS 0 /* those that replace a working primary */
#endif
#ifndef LAGS
#define LAGS 1 /* whole copies that fall behind the backlog */
#endif
#ifndef LATE
#define LATE 15 /* the nodes that may learn a layout late, or miss it */
#endif
#ifndef LOSSES
#define LOSSES 0 /* restarts without data */
#endif
#ifndef VICTIMS
#define VICTIMS 15 /* the nodes that may restart or die */
#endif
#ifndef DEATHS
#define DEATHS 0 /* nodes that never return, and may be removed */
#endif

#define NODES (MEMBERS(0) | MEMBERS(1) | MEMBERS(SETS - 1))
#define BIT(n) (1 << (n))
#define COUNT(m) bits[m]
#define HAS(group, n) ((group) >> (n) & 1)
#define LOG(s, n) logs[(s) * 4 + (n)]
#define END(s) LOG(s, primary[s])
#define NOBODY 4
#define WHOLE(s) (runs[s] & ~repairing[s] & ~lost[s])
#define PRECEDES(s, u) \
    (GENERATION(s) + 1 == GENERATION(u) && (SLOTS(s) & SLOTS(u)))

/* Layout l has generation l and the one before. FINAL has only the last. */
#define FINAL (LAST + 1)
#define IS_PRESENT(s, l) (GENERATION(s) == (l) - ((l) == FINAL))
#define IS_BEFORE(s, l) (GENERATION(s) + 1 == (l) && (l) != FINAL)

byte layout, known[4], keys[4], dead, removed;

/* A group of members for each set. `lost` ones may have lost entries. */
byte runs[SETS], repairing[SETS], lost[SETS];
byte may_have_run[SETS], knows_seal[SETS], handed_over[SETS], changed[SETS];
short logs[SETS * 4], commit[SETS], seals[SETS], entries[SETS];
byte primary[SETS] = NOBODY;
bool has_committed[SETS]; /* the present tenure */
bool was_announced[SETS], has_begun[SETS];
short first_seals[SETS], other_base[SETS];

byte writes, write_set[2], write_keys[2], committed;
short write_entry[2];
byte elections, lags, losses;

/* What survey() has found. */
byte may_lead[SETS], may_follow[SETS], needs_repair[SETS], may_end[SETS];
byte may_give_up[SETS], superseded[SETS];
bool is_announced[SETS], is_established[SETS], may_step;

hidden byte bits[16] = {0, 1, 1, 2, 1, 2, 2, 3, 1, 2, 2, 3, 2, 3, 3, 4};
hidden byte s, u, j, k, w, group, ready, quorum, votes, best, sources, stays;
hidden byte old_members, is_due, is_ready;
hidden int entry, rank, best_rank;

#ifdef WAIT_FOR_REMOVED
#define REMAINING(s) MEMBERS(s)
#else
#define REMAINING(s) (MEMBERS(s) & ~removed)
#endif
#define QUORUM(s) (COUNT(REMAINING(s)) < Q -> COUNT(REMAINING(s)) : Q)
#define ELECTION (COUNT(MEMBERS(s)) - quorum + 1) /* also the read quorum */
#define FAULTS (losses + COUNT(dead))

/* ---- One copy ---- */

inline new_entry(set)
{
    entries[set]++;
    entry = BIT(entries[set])
}

inline append(set)
{
    new_entry(set);
    END(set) = END(set) | entry
}

inline stop(set, node)
{
    stays = 15 & ~BIT(node);
    runs[set] = runs[set] & stays;
    repairing[set] = repairing[set] & stays;
    lost[set] = lost[set] & stays;
    knows_seal[set] = knows_seal[set] & stays;
    handed_over[set] = handed_over[set] & stays;
    changed[set] = changed[set] & stays;
    LOG(set, node) = 0;
    has_committed[set] = has_committed[set] && primary[set] != node;
    primary[set] = (primary[set] == node -> NOBODY : primary[set])
}

inline start(set, node)
{
    runs[set] = runs[set] | BIT(node);
#ifndef RESTART_LOOKS_NEW
    lost[set] = lost[set] | may_have_run[set] & BIT(node)
#endif
}

inline start_unfilled(set, node)
{
    start(set, node);
    changed[set] = changed[set] | BIT(node);
#ifdef UNFILLED_IS_WHOLE
    LOG(set, node) = 1
#else
    repairing[set] = repairing[set] | BIT(node)
#endif
}

/* handover_follow(), and the removal of strays. */
inline follow_layout(node)
{
    w = 0;
    for (s : 0 .. SETS - 1) {
        if
        :: HAS(MEMBERS(s), node) && IS_PRESENT(s, known[node]) ->
            w = w | SLOTS(s)
        :: else
        fi;
        if
        :: !IS_PRESENT(s, known[node]) && !IS_BEFORE(s, known[node]) ->
#ifdef IDENTITY_WITHOUT_EPOCH
            if
            :: s == 0 && known[node] > 1 && HAS(WHOLE(0), node) ->
                runs[2] = runs[2] | BIT(node);
                LOG(2, node) = 1
            :: else
            fi;
#endif
            stop(s, node);
            may_have_run[s] = may_have_run[s] & stays
        :: HAS(MEMBERS(s) & ~runs[s], node) &&
           (IS_BEFORE(s, known[node]) ||
            IS_PRESENT(s, known[node]) && known[node] % FINAL == 0) ->
            start_unfilled(s, node)
        :: else
        fi
    }
#ifndef DROP_BEFORE_HANDOVER
    w = (known[node] == FINAL -> w : X | Y);
#endif
    keys[node] = keys[node] & w
}

/* ---- What happens at once ---- */

/* Lost copies recover, and the primary's log commits. */
inline count_copies()
{
    group = 0;
    for (k : 0 .. 3) {
        if
        :: primary[s] != NOBODY && HAS(runs[s] & ~repairing[s], k) &&
           LOG(s, k) == END(s) ->
            group = group | BIT(k);
            if
            :: COUNT(runs[s] & ~lost[s]) >= ELECTION ||
               runs[s] == REMAINING(s) ->
                lost[s] = lost[s] & ~BIT(k)
            :: else
            fi
        :: else
        fi
    }
    group = group & ~lost[s];
    if
    :: group != 0 && COUNT(group) >= quorum ->
        commit[s] = END(s);
        has_committed[s] = true;
        was_announced[s] = GENERATION(s) > 0;
        knows_seal[s] = knows_seal[s] | (END(s) & seals[s] -> group : 0);
        for (w : 0 .. WRITES - 1) {
            if
            :: write_set[w] == s && (write_entry[w] & END(s)) &&
               !(committed & write_keys[w]) ->
                committed = committed | write_keys[w];
                /* At most one set takes writes for a slot. */
                for (u : s + 1 .. SETS - 1) {
                    assert(FAULTS >= Q || !has_begun[u] ||
                           !(SLOTS(u) & write_keys[w]))
                }
            :: else
            fi
        }
    :: else
    fi
}

#ifdef START_BEFORE_COMMIT
#define ENDED(u) (LOG(u, j) & seals[u] -> WHOLE(u) : 0)
#else
#define ENDED(u) (WHOLE(u) & knows_seal[u])
#endif

/* find_base() and try_to_start(), for set s on node j. */
inline try_to_start()
{
    sources = 0;
    group = 0;
    entry = 0;
    is_ready = true;
    for (u : 0 .. s - 1) {
        if
        :: PRECEDES(u, s) ->
            sources = sources | BIT(u);
            group = group | HAS(ENDED(u), j) << u;
            is_ready = is_ready && HAS(runs[u], j);
            entry = entry + (LOG(u, j) & seals[u])
        :: else
        fi
    }
#ifdef START_AFTER_ONE_SEAL
    group = (group != 0 -> sources : 0);
#endif
    if
    :: !is_ready -> start_unfilled(s, j)
    :: is_ready && group == sources ->
        for (u : 0 .. s - 1) {
            handed_over[u] = handed_over[u] | HAS(sources, u) << j
        }
        start(s, j);
        /* Another seal is in a later tenure, and so is its base. */
        if
        :: first_seals[s] == 0 || first_seals[s] == entry ->
            first_seals[s] = entry;
            LOG(s, j) = 1
        :: else ->
            if
            :: other_base[s] == 0 -> new_entry(s); other_base[s] = entry
            :: else
            fi;
            LOG(s, j) = other_base[s]
        fi
    :: else -> may_give_up[s] = may_give_up[s] | BIT(j)
    fi
}

#define CAN_COMMIT \
    (COUNT(runs[s]) >= quorum && \
     (COUNT(runs[s] & ~lost[s]) >= quorum || runs[s] == REMAINING(s)))
#define IS_OPEN(s) \
    (!(END(s) & seals[s]) && !HAS(handed_over[s], primary[s]))

inline react()
{
    for (s : 0 .. SETS - 1) {
        quorum = QUORUM(s);
        may_give_up[s] = 0;
        for (j : 0 .. 3) {
            if
            :: HAS(MEMBERS(s) & ~runs[s] & ~dead, j) &&
               IS_PRESENT(s, known[j]) ->
                try_to_start()
            :: else
            fi
        }
        do
        :: count_copies();
           is_established[s] = has_committed[s] && CAN_COMMIT;
           if
           :: is_established[s] && IS_OPEN(s) &&
              IS_BEFORE(s, known[primary[s]]) ->
               append(s);
               seals[s] = seals[s] | entry
           :: else -> break
           fi
        od
    }
}

/* Sets that no node will run again need no state. */
inline forget_sets()
{
    best = FINAL;
    for (j : 0 .. 3) {
        best = (HAS(NODES & ~dead, j) && known[j] < best -> known[j] : best)
    }
    for (s : 0 .. SETS - 1) {
        if
        :: GENERATION(s) + 1 < best && GENERATION(s) < LAST ->
            commit[s] = 0;
            entries[s] = 0;
            seals[s] = 0
        :: else
        fi
    }
}

/* ---- The steps that are due, and the invariants ---- */

#ifdef READ_AFTER_SEAL
#define TAKES_READS true
#else
#define TAKES_READS ((LOG(s, j) & seals[s]) == 0)
#endif

/* The whole copy j of set s. */
inline check_copy()
{
    /* It has all that earlier sets have committed. */
    for (w : 0 .. WRITES - 1) {
        assert(FAULTS >= Q || GENERATION(write_set[w]) >= GENERATION(s) ||
               !(committed & write_keys[w] & SLOTS(s) & ~keys[j]))
    }
    /* A read sees every committed write, and so none is lost. */
    assert(FAULTS >= Q || !TAKES_READS || (LOG(s, j) & ~commit[s]) ||
           (votes < ELECTION && !(is_established[s] && primary[s] == j)) ||
           !(committed & SLOTS(s) & ~keys[j]));
    /* Equal positions have equal keys, whatever was lost. */
    for (k : 0 .. j - 1) {
        assert(!HAS(WHOLE(s) & ~handed_over[s], k) || HAS(handed_over[s], j) ||
               LOG(s, k) != LOG(s, j) || !((keys[k] ^ keys[j]) & SLOTS(s)))
    }
}

/* Without a position, a member of a predecessor still has its old keys. */
#ifdef NEW_MEMBER_RANKS_EQUAL
#define IS_OLD(node) 0
#else
#define IS_OLD(node) HAS(old_members, node)
#endif

/* Who could be elected in set s, and who lacks something. */
inline survey_copies()
{
    may_lead[s] = 0;
    may_follow[s] = 0;
    needs_repair[s] = 0;
    best = 0;
    best_rank = 0;
    for (j : 0 .. 3) {
        if
        :: HAS(WHOLE(s), j) ->
            votes = 0;
            for (k : 0 .. 3) {
                votes = votes +
                        (HAS(runs[s] & ~lost[s], k) && LOG(s, k) <= LOG(s, j))
            }
            may_lead[s] = may_lead[s] |
                          (votes >= ELECTION && COUNT(runs[s]) >= quorum) << j;
            check_copy()
        :: else
        fi;
        if
        :: HAS(runs[s], j) ->
            rank = (LOG(s, j) > 0 -> LOG(s, j) * 4 - HAS(repairing[s], j)
                                  : (HAS(lost[s], j) -> 0 : 1 + IS_OLD(j)));
            best = (rank > best_rank -> 0 : best) | (rank >= best_rank) << j;
            best_rank = (rank > best_rank -> rank : best_rank);
            if
            :: primary[s] == NOBODY || HAS(repairing[s], j)
            :: else ->
                needs_repair[s] =
                    needs_repair[s] | ((LOG(s, j) & ~END(s)) != 0) << j;
                may_follow[s] = may_follow[s] |
                                (LOG(s, j) != END(s)) << j & ~needs_repair[s]
            fi
        :: else
        fi
    }
    /* The last resort: all have answered, and the best copy goes on. */
    may_lead[s] =
        (may_lead[s] == 0 && runs[s] == REMAINING(s) -> best : may_lead[s])
}

inline survey()
{
    /* A set may wait for a dead member's removal if it has lost its quorum, or
     * if its best copy was being repaired after an election. */
    is_due = removed != dead &&
             (FAULTS >= Q || COUNT(OLD & ~dead) < Q || elections > 0);
    ready = 0;
    for (j : 0 .. 3) {
        ready = ready | (known[j] == layout) << j
    }
    ready = ready & NODES & ~dead;
    is_due = is_due || ready != (NODES & ~dead);
    for (s : 0 .. SETS - 1) {
        quorum = QUORUM(s);
        superseded[s] = 0;
        old_members = 0;
        for (u : 0 .. SETS - 1) {
            superseded[s] = superseded[s] | (PRECEDES(s, u) -> changed[u] : 0);
            old_members = old_members | (PRECEDES(u, s) -> MEMBERS(u) : 0)
        }
        survey_copies();
#ifdef REPAIR_FROM_CHANGED_KEYS
        superseded[s] = 0;
#endif
        may_end[s] = (primary[s] == NOBODY || HAS(superseded[s], primary[s])
                          -> 0 : repairing[s]);
#ifndef REPAIR_AFTER_HANDOVER
        may_end[s] = may_end[s] & ~handed_over[s];
#endif
        is_announced[s] = is_established[s];
#ifndef ONLY_PRIMARY_ANNOUNCES
        is_announced[s] = is_announced[s] || (changed[s] & old_members) != 0;
#endif
#ifdef NEVER_GIVE_UP
        may_give_up[s] = 0;
#endif
        is_due = is_due || may_follow[s] || needs_repair[s] || may_end[s] ||
                 (primary[s] == NOBODY && may_lead[s]) ||
                 (is_announced[s] && may_give_up[s]);
        /* update_status() */
        if
        :: IS_PRESENT(s, layout) ->
            group = (is_established[s] -> WHOLE(s) & ~needs_repair[s] : 0);
            for (j : 0 .. 3) {
                group = group & ~((layout > 0 && LOG(s, j) <= 1) << j)
            }
            ready = ready & (group | ~MEMBERS(s))
        :: else
        fi
    }
    /* generations_step(). The leader may take any unready node for down. */
    may_step = layout < FINAL;
    for (s : 0 .. SETS - 1) {
        may_step = may_step &&
                   (!IS_PRESENT(s, layout) && !IS_PRESENT(s, layout + 1) ||
                    COUNT(ready & MEMBERS(s)) >= QUORUM(s))
    }
#ifdef STEP_AT_ONCE
    may_step = layout < FINAL;
#endif
    /* The handover has finished, or it can go on without another fault. */
    assert(is_due || ready == (NODES & ~dead) && (may_step || layout == FINAL));
#ifdef REACH_END
    assert(is_due || layout < FINAL || COUNT(committed) < WRITES ||
           write_set[0] != 0 || FAULTS < LOSSES + DEATHS || lags < LAGS)
#endif
}

/* ---- Steps ---- */

#define S (_pid / 4)
#define n (_pid % 4)
#define IS_NODE (S == 0 && HAS(NODES & ~dead, n))

/* SEALED narrows a search: faults happen only after a seal. */
#ifdef SEALED
#define IS_AT_RISK(s) (seals[s] != 0 && layout < FINAL)
#else
#define IS_AT_RISK(s) (commit[0] + layout > 0)
#endif
#define MAY_FAIL (IS_NODE && HAS(VICTIMS, n) && IS_AT_RISK(0))

#ifdef WRITE_BEFORE_COMMIT
#define MAY_WRITE (primary[S] == n && IS_OPEN(S))
#else
#define MAY_WRITE (primary[S] == n && is_established[S] && IS_OPEN(S))
#endif

#ifdef GIVE_UP_AT_ONCE
#define HAS_HEARD true
#else
/* An announcement can arrive late, but progress must not depend on that. */
#define HAS_HEARD (is_announced[S] || was_announced[S])
#endif

#ifdef MIXED_COPY_FORGETS_SEAL
#define KEPT_SEAL 0
#else
#define KEPT_SEAL (LOG(S, n) & seals[S])
#endif

#define STEP(guard) :: d_step { guard ->
#define DONE ; skip }

inline write(slot)
{
    append(S);
    write_set[writes] = S;
    write_entry[writes] = entry;
    write_keys[writes] = slot & (5 << writes);
    keys[n] = keys[n] | write_keys[writes];
    changed[S] = changed[S] | BIT(n);
    writes++
}

inline elect()
{
    elections = elections + (primary[S] != NOBODY);
    primary[S] = n;
    has_committed[S] = false;
    has_begun[S] = GENERATION(S) > 0;
    lost[S] = lost[S] & ~BIT(n);
    if
    :: HAS(repairing[S], n) -> /* a mixed copy starts a new log */
        repairing[S] = repairing[S] & ~BIT(n);
        changed[S] = changed[S] | BIT(n);
        LOG(S, n) = KEPT_SEAL
    :: else
    fi;
    append(S)
}

inline take_entries()
{
    for (w : 0 .. WRITES - 1) {
        if
        :: write_set[w] == S && (write_entry[w] & END(S) & ~LOG(S, n)) &&
           !HAS(handed_over[S], n) ->
            keys[n] = keys[n] | write_keys[w];
            changed[S] = changed[S] | BIT(n)
        :: else
        fi
    }
    LOG(S, n) = END(S)
}

inline begin_repair()
{
    lags = lags + HAS(may_follow[S], n);
    repairing[S] = repairing[S] | BIT(n);
    knows_seal[S] = knows_seal[S] & ~BIT(n);
    changed[S] = changed[S] | BIT(n)
}

inline end_repair()
{
    repairing[S] = repairing[S] & ~BIT(n);
    keys[n] = keys[n] & ~SLOTS(S) | keys[primary[S]] & SLOTS(S);
    LOG(S, n) = END(S)
}

inline give_up()
{
    for (u : 0 .. SETS - 1) {
        if
        :: PRECEDES(u, S) -> stop(u, n)
        :: else
        fi
    }
    start_unfilled(S, n)
}

inline crash()
{
    keys[n] = 0;
    for (s : 0 .. SETS - 1) {
        stop(s, n);
        may_have_run[s] =
            may_have_run[s] |
            (IS_PRESENT(s, known[n]) || IS_BEFORE(s, known[n])) << n
    }
}

inline next_layout()
{
    layout++;
    for (j : 0 .. 3) {
        if
        :: HAS(NODES & ~dead & ~LATE, j) ->
            known[j] = layout;
            follow_layout(j)
        :: else
        fi
    }
}

/* The first generation is running, and set s is led by node s. */
inline set_up()
{
    for (s : 0 .. SETS - 1) {
        if
        :: GENERATION(s) == 0 ->
            runs[s] = MEMBERS(s);
            changed[s] = MEMBERS(s);
            primary[s] = s;
            for (j : 0 .. 3) {
                LOG(s, j) = HAS(MEMBERS(s), j)
            }
        :: else
        fi
    }
}

active [SETS * 4] proctype copy()
{
    do
    :: atomic {
        if
        STEP(_pid == 0 && layout == 0 && commit[0] == 0) set_up() DONE

        STEP(writes < WRITES && MAY_WRITE && (SLOTS(S) & X)) write(X) DONE
        STEP(writes < WRITES && MAY_WRITE && (SLOTS(S) & Y)) write(Y) DONE
        STEP(HAS(may_lead[S], n) && primary[S] != n &&
             (primary[S] == NOBODY || IS_AT_RISK(S) && elections < ELECTIONS))
            elect() DONE
        STEP(HAS(may_follow[S], n)) take_entries() DONE
        STEP(HAS(needs_repair[S], n) ||
             HAS(may_follow[S], n) && lags < LAGS && has_committed[S] &&
             (commit[S] & ~LOG(S, n))) begin_repair() DONE
        STEP(HAS(may_end[S], n)) end_repair() DONE
        STEP(HAS(may_give_up[S], n) && HAS_HEARD) give_up() DONE

        STEP(_pid == 0 && may_step) next_layout() DONE
        STEP(IS_NODE && known[n] < layout)
            known[n] = layout;
            follow_layout(n) DONE
#if LOSSES > 0
        STEP(MAY_FAIL && losses < LOSSES)
            losses++;
            crash();
            follow_layout(n) DONE
#endif
#if DEATHS > 0
        STEP(MAY_FAIL && COUNT(dead) < DEATHS)
            dead = dead | BIT(n);
            crash();
            known[n] = 0 DONE
        STEP(_pid == 0 && removed != dead) removed = dead DONE
#endif
        fi;
        d_step { react(); forget_sets(); survey(); skip }
    }
    od
}
