/*
 * search_clients.h - clients that write documents, search them and change the
 * indexes, while a ring suffers faults.
 */
#ifndef SIM_SEARCH_CLIENTS_H
#define SIM_SEARCH_CLIENTS_H

#include "sim/availability.h"
#include "sim/check.h"
#include "sim/ordered_world.h"
#include "sim/swarms/search_history.h"

enum { SEARCH_CLIENTS_EACH = 3 };

struct search_client {
    struct search_clients *all;
    struct sim_conn *conn;
    uint32_t node;
    uint64_t life;
    bool is_excused; /* from errors, since its node was disturbed */
    bool has_search;
    uint32_t replies, write_replies; /* awaited; in all, and of the write */
    uint32_t expiring_key; /* its last write gave it a TTL; or NO_KEY */
    int64_t sent_ms;
    struct search_call call;
    struct buf input;
};

enum known_state { INDEX_ABSENT, INDEX_DEFINED, INDEX_UNSURE };

/* What the clients have been told about an index. */
struct known_index {
    enum known_state state;
    uint64_t since; /* an event of the history */
};

struct search_totals {
    uint64_t searches, exact, refused, writes, unknown_writes;
};

struct search_clients {
    struct ordered_world *world;
    struct search_history history;
    uint32_t pad_bytes;
    bool may_search, may_write;
    struct known_index indexes[MODEL_INDEXES];
    struct availability *availability;
    struct verdict verdict;
    struct search_totals totals;
    struct search_client each[ORDERED_NODES_MAX * SEARCH_CLIENTS_EACH];
};

/* `all` has its world, history and padding. Write every key, define the
 * indexes, and connect clients, which wait for may_search and may_write. */
void search_clients_start(struct search_clients *all);
/* Create or drop an index, or flush. Searches go on meanwhile. */
void search_clients_administer(struct search_clients *all);
/* Stop the clients. Then read every key, and check that searches through all
 * members equal a walk over those values. No fault may be left. */
void search_clients_compare(struct search_clients *all);
/* Do not run the simulation afterwards. */
void search_clients_end(struct search_clients *all);

#endif
