/*
 * One-way repair of a copy while its primary keeps writing and is replaced.
 *
 * There are two keys. An entry replaces the STRING, adds an element to the
 * COLLECTION by a change set, or both. A key's version is the last entry that
 * wrote it, and its content has a bit for each entry that it depends on.
 *
 * Entries, pieces and the end of the repair travel in one stream. The copy
 * starts with a tail that lost an election.
 */
#define STRING 0
#define COLLECTION 1
#define BIT(n) (1 << (n))
#define BOTH 3
#define WRITES 4
#define LOST_TAIL 7

mtype = {ENTRY, PIECE, END};
typedef Keys {
    byte version[2];
    byte content[2]
};

/* The primary's keys after each entry of its log. */
Keys history[WRITES + 1];
byte length, writes, tenure = 1;
byte unread; /* keys that the repair has yet to compare */
bool is_repairing, has_ended;

/* Kind, keys, then version and base of an entry, or version and content. */
chan stream = [WRITES + 1] of {mtype, byte, byte, byte};

Keys copy;
byte position, wanted;
bool is_whole, is_mixed, has_crashed, has_lost_tail = true;

hidden byte k, keys, version, other;
hidden mtype kind;

inline write(changed)
{
    writes++;
    length++;
    for (k : 0 .. 1) {
        history[length].version[k] = history[length - 1].version[k];
        history[length].content[k] = history[length - 1].content[k];
        if
        :: changed & BIT(k) ->
            history[length].version[k] = writes;
            history[length].content[k] = BIT(writes) |
                (k == COLLECTION -> history[length].content[k] : 0)
        :: else
        fi
    }
    if
    :: is_repairing ->
        stream ! ENTRY, changed, writes, history[length - 1].version[COLLECTION]
    :: else
    fi
}

inline break_stream()
{
    do
    :: nempty(stream) -> stream ? _, _, _, _
    :: empty(stream) -> break
    od;
    is_repairing = false;
    has_ended = false;
    wanted = 0
}

inline put_piece(key, new_version, new_content)
{
    copy.version[key] = new_version;
    copy.content[key] = new_content;
    wanted = wanted & ~BIT(key);
    is_mixed = true
}

/* The comparison sends a key unless the copy has the same version. */
inline compare(key)
{
    unread = unread & ~BIT(key);
    if
    :: copy.version[key] == history[length].version[key] &&
       !(wanted & BIT(key))
    :: else ->
#ifdef PIECES_PASS_ENTRIES
        put_piece(key, history[length].version[key],
                  history[length].content[key])
#else
        stream ! PIECE, key, history[length].version[key],
                 history[length].content[key]
#endif
    fi
}

#ifdef CHANGE_ON_ANY_BASE
#define HAS_BASE true
#else
#define HAS_BASE (copy.version[COLLECTION] == other)
#endif

inline apply_entry()
{
    position++;
    is_mixed = true;
    if
    :: keys & BIT(STRING) ->
        copy.version[STRING] = version;
        copy.content[STRING] = BIT(version)
    :: else
    fi;
    if
    :: !(keys & BIT(COLLECTION))
    :: (keys & BIT(COLLECTION)) && HAS_BASE ->
        copy.version[COLLECTION] = version;
        copy.content[COLLECTION] = copy.content[COLLECTION] | BIT(version)
    :: else -> wanted = wanted | BIT(COLLECTION)
    fi
}

/* A key that is still wanted makes the repair go on. */
inline end_repair()
{
    has_ended = wanted == 0;
    unread = unread | wanted;
    is_whole = wanted == 0;
    if
    :: is_whole ->
        has_lost_tail = false;
        is_mixed = false
    :: else
    fi
}

inline receive()
{
    stream ? kind, keys, version, other;
    if
    :: kind == ENTRY -> apply_entry()
    :: kind == PIECE -> put_piece(keys, version, other)
    :: kind == END -> end_repair()
    fi
}

/* A whole copy is exactly a prefix of a log. */
inline check()
{
    for (k : 0 .. 1) {
        assert(!is_whole ||
               (has_lost_tail -> !is_mixed :
                    copy.version[k] == history[position].version[k] &&
                    copy.content[k] == history[position].content[k]))
    }
#ifdef REACH_END
    assert(!(is_whole && !has_lost_tail && tenure == 2 && has_crashed &&
             writes == WRITES && position == length))
#endif
}

#define STEP(guard) :: d_step { guard ->
#define DONE ; check(); skip }
#define HAS_ROOM (len(stream) <= WRITES)

init
{
    d_step {
        for (k : 0 .. 1) {
            copy.version[k] = LOST_TAIL;
            copy.content[k] = BIT(LOST_TAIL)
        }
        is_whole = true
    }
    do
    STEP(writes < WRITES && HAS_ROOM) write(BIT(STRING)) DONE
    STEP(writes < WRITES && HAS_ROOM) write(BIT(COLLECTION)) DONE
    STEP(writes < WRITES && HAS_ROOM) write(BOTH) DONE

    STEP(!is_repairing && has_lost_tail)
        is_repairing = true;
        is_whole = false;
        position = length;
#ifdef RESUME_IN_NEXT_TENURE
        unread = (is_mixed && !has_crashed -> unread : BOTH)
#else
        unread = BOTH
#endif
        DONE
    STEP(is_repairing && (unread & BIT(STRING)) && HAS_ROOM)
        compare(STRING) DONE
    STEP(is_repairing && (unread & BIT(COLLECTION)) && HAS_ROOM)
        compare(COLLECTION) DONE
    STEP(is_repairing && unread == 0 && !has_ended && HAS_ROOM)
        has_ended = true;
#ifdef END_PASSES_ENTRIES
        end_repair()
#else
        stream ! END, 0, 0, 0
#endif
        DONE
    STEP(len(stream) > 0) receive() DONE

    /* The next primary lacks the last entry, which was not committed. */
    STEP(tenure == 1 && length > 0 && has_lost_tail)
        tenure = 2;
        length--;
        break_stream() DONE
    STEP(!has_crashed && is_repairing && has_lost_tail)
        has_crashed = true;
#ifdef REPAIR_NOT_LOGGED
        is_whole = true;
#endif
        break_stream() DONE
    od
}
