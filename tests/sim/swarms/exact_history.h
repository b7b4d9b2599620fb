/*
 * exact_history.h - what clients saw, and whether one Redis could have shown
 * it.
 *
 * A text key holds the numbers of its last SET and of the APPENDs since, so a
 * read names the writes that it follows. Every write of a counted key adds one.
 * Together with real time and each connection's order, that gives a graph which
 * must have no cycle. A command is one vertex, so a torn one makes a cycle.
 */
#ifndef SIM_SWARMS_EXACT_HISTORY_H
#define SIM_SWARMS_EXACT_HISTORY_H

#include "sim/ordered_world.h"

enum {
    EXACT_CLIENTS = 12,
    EXACT_ACCESSES_MAX = 12,
    /* The first key of each family. All but the texts are counted. */
    EXACT_TEXTS = 0,
    EXACT_NUMBERS = 24,
    EXACT_HASHES = 28,
    EXACT_LISTS = 30, /* pairs of a source and a destination */
    EXACT_KEYS = 34,
};

enum exact_write { WRITE_NONE, WRITE_SET, WRITE_APPEND, WRITE_DEL, WRITE_ADD };
enum exact_sight { SAW_NOTHING, SAW_ABSENT, SAW_PRESENT, SAW_VALUE };

enum exact_outcome {
    EXACT_UNANSWERED,
    EXACT_DONE,
    EXACT_REFUSED,
    EXACT_UNCERTAIN, /* it may take effect at any later time */
};

/* A command first sees a key, and then writes it. */
struct exact_access {
    uint32_t key;
    enum exact_sight sight;
    enum exact_write write;
    uint32_t value;    /* with SAW_VALUE: the last writer, or the count */
    uint32_t size;     /* of the text that it writes */
    uint32_t length;   /* of the value after that, if known */
    uint32_t previous; /* the write before this APPEND, if known */
    uint32_t next;     /* the APPEND after this write, if known */
};

struct exact_command {
    uint32_t client, node, connection;
    uint64_t sent, answered; /* by a counter of all such events */
    int64_t sent_ms, answered_ms;
    enum exact_outcome outcome;
    bool has_effect;     /* a reply proves that it ran */
    bool is_conditional; /* it follows a WATCH */
    bool is_ignored;     /* by the check of the order */
    uint32_t access_count;
    struct exact_access accesses[EXACT_ACCESSES_MAX];
    char request[120], reply[80]; /* shortened, for a failure's report */
};

/* A command's number is its index. Command 0 creates the empty keys. */
struct exact_history {
    struct ordered_world *world;
    struct buf commands;
    uint32_t count;
    uint64_t events;
};

static inline struct exact_command *
exact_command(const struct exact_history *history, uint32_t number)
{
    ASSERT(number < history->count);
    return (struct exact_command *)(void *)history->commands.data + number;
}

void exact_history_init(struct exact_history *history,
                        struct ordered_world *world);
/* Return the number of a new command, which is sent now. */
uint32_t exact_history_add(struct exact_history *history);
/* Return NULL if the command does not use the key. */
struct exact_access *exact_access(struct exact_command *command, uint32_t key);
/* Record a text that command `reader` has read. */
void exact_history_see(struct exact_history *history, uint32_t reader,
                       struct exact_access *access, struct bytes text);
void exact_history_print(const struct exact_history *history, uint32_t number);
/* Fail the world if no order explains the history. */
void exact_history_check(struct exact_history *history);

#endif
