/*
 * search_history.h - what each key may have held, and the oracle that judges a
 * search by a plain walk over that.
 *
 * A key has one write at a time. A search may see any of the key's values since
 * the search began. Where every key has only one, just one reply is right.
 */
#ifndef SIM_SEARCH_HISTORY_H
#define SIM_SEARCH_HISTORY_H

#include "sim/swarms/search_model.h"

/* A node's time is within clock-skew-max-ms and its offset of the world's. */
enum { EXPIRY_SLACK_MS = 700 };

/* A moment, both as a count of the history's events and in Unix time. */
struct moment {
    uint64_t event;
    int64_t wall_ms;
};

struct key_history {
    struct buf versions; /* of struct version */
    /* A write whose outcome is unknown stays open until the key is read. */
    bool has_open_write;
    struct model_write write;
    struct moment sent;
};

struct search_history {
    struct key_history *keys; /* owned */
    uint32_t key_count;
    uint64_t events;
    /* A node that was suspended may be so far behind, until that Unix time. */
    int64_t lag_ms, lag_until_ms;
    bool may_evict; /* any key may vanish */
    bool may_fork;  /* provisional writes: a key may hold anything */
};

#define NO_KEY UINT32_MAX

struct search_call {
    struct model_query query;
    struct moment sent;
    int64_t answered_ms;
    /* The key that the same pipeline writes, before or after the search. */
    uint32_t written_key;
    bool follows_write;
};

void search_history_init(struct search_history *history, uint32_t key_count);
void search_history_deinit(struct search_history *history);
struct moment history_now(struct search_history *history, int64_t wall_ms);

void history_open_write(struct search_history *history, uint32_t key,
                        const struct model_write *write, int64_t wall_ms);
void history_close_write(struct search_history *history, uint32_t key,
                         bool is_applied, int64_t wall_ms);
/* A read of a quiet ring replaces the key's history. Return false if the key
 * could not have had that value. */
bool history_read(struct search_history *history, uint32_t key,
                  const struct doc *doc, int64_t sent_ms, int64_t wall_ms);

/* Return true if the reply is right. Otherwise say why in `why`. */
bool history_judge(const struct search_history *history,
                   const struct search_call *call, struct bytes reply,
                   struct buf *why);
/* Print the values that the search may have seen. */
void history_dump(const struct search_history *history,
                  const struct search_call *call);

/* Take the first RESP2 reply off `rest`. */
struct bytes reply_take(struct bytes *rest);
/* Take an integer, or only the header of an array. */
int64_t reply_take_number(struct bytes *rest);
struct bytes reply_take_string(struct bytes *rest);

#endif
