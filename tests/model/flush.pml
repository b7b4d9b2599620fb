/*
 * A flush of three replica sets (src/coord/scatter/atomic_flush.h). Set 0
 * decides. A request runs at most once, at any time after it was sent.
 */
#define SETS 3

bool held[SETS], has_waited[SETS], flushed[SETS];
bool outcome, sent_decide, sent_release;

#define hides(s) (held[s] || flushed[s])

#ifdef HOLD_ALL_AT_ONCE
#define sent_hold(s) true
#else
#define sent_hold(s) (s == 0 || has_waited[0])
#endif
#ifdef DECIDE_WITHOUT_HOLD
#define may_decide true
#else
#define may_decide held[0]
#endif
#ifdef RELEASE_UNDECIDED
#define is_denied (!outcome)
#else
#define is_denied (!outcome && !held[0])
#endif

active [SETS] proctype set()
{
    byte s = _pid;
    bool heard_yes, heard_no;

end:
    do
    :: atomic { sent_hold(s) && !has_waited[s] -> held[s] = 1; has_waited[s] = 1 }
    :: atomic { s == 0 && sent_decide && !flushed[0] && may_decide ->
                flushed[0] = 1; outcome = 1; held[0] = 0 }
    /* ASK; a FINISH of the coordinator is like a yes */
    :: atomic { held[s] && outcome -> heard_yes = 1 }
    :: atomic { held[s] && is_denied -> heard_no = 1 }
    :: atomic { held[s] && heard_yes -> flushed[s] = 1; held[s] = 0 }
    :: atomic { held[s] && (s == 0 || heard_no || sent_release) -> held[s] = 0 }
    /* POLL */
    :: atomic { s == 0 && outcome && !held[1] && !held[2] -> outcome = 0 }
    od
}

active proctype coordinator()
{
    if
    :: has_waited[0] && has_waited[1] && has_waited[2] -> sent_decide = 1
    :: sent_release = 1
    fi
}

active proctype client()
{
    assert(!(flushed[0] || flushed[1] || flushed[2]) ||
           (hides(0) && hides(1) && hides(2)));
#ifdef REACH_END
    assert(!(flushed[0] && flushed[1] && flushed[2] && !outcome))
#endif
}
