/*
 * window.h - a worker's commands over several sets, from their queues to their
 * replies.
 *
 *     UNSENT --> HOLDING --> ORDERING --> RUNNING --> freed
 *                   |                        ^
 *                   +---- nothing is held ---+
 *
 * This is only the data. join.h fills a window, answers.h takes the replies of
 * its requests, and steps.h sends them.
 */
#ifndef COORD_WINDOWS_WINDOW_H
#define COORD_WINDOWS_WINDOW_H

#include "coord/state.h"
#include "coord/windows/format.h"

enum window_state {
    WINDOW_UNSENT,
    WINDOW_HOLDING,
    WINDOW_ORDERING,
    WINDOW_RUNNING,
};

enum { WINDOW_OF_ORDER = UINT32_MAX }; /* in asker.part, in place of a piece */

/* A client's command. */
struct window_member {
    struct queue_item *item; /* NULL: it has left the window */
    uint32_t first_part, part_count;
    uint32_t unanswered;         /* parts */
    uint32_t plan_at, plan_size; /* scatter/divide.h; size 0: it is whole */
    uint32_t spent;
    uint8_t fate;    /* enum hold_fate: the worst of its parts */
    bool is_chosen;  /* for ORDER */
    bool is_blind;   /* its replies are all OK, whatever the keys hold */
    bool has_failed; /* a part's RUN has no reply */
};

/* A command of a piece. */
struct window_part {
    uint32_t member, piece;
    uint64_t version; /* of an early read, which has its reply from HOLD */
};

enum piece_state {
    PIECE_UNSENT,
    PIECE_ASKED,
    PIECE_HELD,
    PIECE_ENDING, /* RUN is under way */
    PIECE_ENDED,
};

struct window_piece {
    uint64_t set;
    uint32_t slot; /* one of the set's */
    enum piece_state state;
    bool grows, is_chosen;
    uint32_t chosen_size;         /* at the start of RUN's body */
    struct buf commands;          /* piece.h; later the body of RUN */
    struct buf parts;             /* uint32_t: the part of each command */
    struct buf held, ran;         /* the replies that the parts borrow from */
    struct rset_request reserved; /* the number of its replies */
    uint64_t tenure, previous;    /* as in struct window_head */
};

struct window {
    struct dlist in_all, in_unsent;
    enum window_state state;
    struct quorum quorum; /* resolved; R does not count */
    uint64_t owner;       /* the only client that may join it; 0: any */

    struct buf members, parts, pieces; /* arrays of the structs above */
    struct buf replies;                /* struct bytes, for each part */
    struct buf plans;
    uint8_t piece_hints[64]; /* by a set's index: where to look first */
    size_t bytes;            /* of its commands, and their expected replies */

    /* Once it is sent. */
    struct window_head head;
    uint64_t sent_us;
    int64_t due_ms;     /* for its next step; 0: at once */
    int64_t slow_ms;    /* from then on, it goes on without slow sets */
    int64_t release_ms; /* its other members wait until then */
    uint32_t holds_asked, requests; /* unanswered */
    bool is_paced;                  /* it counts in windows.pacing */
    bool expects_much; /* of commands that have not waited for reply space */
    bool is_ordered;
    bool has_lost_piece; /* a RUN has failed, so the order is still needed */
    bool is_in_doubt;    /* so its holds must stay */
    bool has_released;
};

#define WINDOW_ARRAY(type, buf) ((struct type *)(void *)(buf).data)
#define WINDOW_COUNT(type, buf) ((uint32_t)((buf).used / sizeof(struct type)))

static inline struct window_member *
window_members(const struct window *window, uint32_t *count)
{
    *count = WINDOW_COUNT(window_member, window->members);
    return WINDOW_ARRAY(window_member, window->members);
}

static inline struct window_piece *
window_pieces(const struct window *window, uint32_t *count)
{
    *count = WINDOW_COUNT(window_piece, window->pieces);
    return WINDOW_ARRAY(window_piece, window->pieces);
}

/* Return the numbers of the piece's parts, by their position in it. */
static inline const uint32_t *
window_parts_of(const struct window_piece *piece, uint32_t *count)
{
    *count = (uint32_t)(piece->parts.used / sizeof(uint32_t));
    return (const void *)piece->parts.data;
}

static inline struct window_member *
window_member_of(const struct window *window, uint32_t part)
{
    return &WINDOW_ARRAY(
        window_member,
        window->members)[WINDOW_ARRAY(window_part, window->parts)[part].member];
}

/* Return true for an ORDER or RUN of this worker. If a HOLD times out, its
 * commands are only sent again. */
static inline bool
window_decides_replies(const struct op *op)
{
    return op_is_window(op) && !op->set.is_foreign && op->window != NULL &&
           (op->asker.part == WINDOW_OF_ORDER ||
            WINDOW_ARRAY(window_piece, op->window->pieces)[op->asker.part]
                    .state != PIECE_ASKED);
}

/* The window has a step to take. */
static inline void
window_wake(struct coord *coord, struct window *window)
{
    coord->windows.due_ms = window->due_ms = 0;
}

#endif
