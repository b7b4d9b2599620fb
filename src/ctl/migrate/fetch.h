/*
 * fetch.h - list the keys of a server, and read the ring's values as RDB items.
 */
#ifndef CTL_MIGRATE_FETCH_H
#define CTL_MIGRATE_FETCH_H

#include "ctl/migrate/key_list.h"
#include "ctl/migrate/pipeline.h"
#include "storage/rdb/item.h"

enum { FETCH_KEYS_MAX = 256 };

/* The functions and their callbacks return false after setting the failure. */
typedef bool fetch_key_visitor(void *context, const struct key_name *keys,
                               uint32_t count);

/* Visit all keys, database by database, at most FETCH_KEYS_MAX at a time. The
 * visitor may use the pipeline. A ring lists no key twice. */
bool fetch_scan(struct pipeline *server, fetch_key_visitor *visit,
                void *context);
bool fetch_scan_database(struct pipeline *server, uint32_t db,
                         fetch_key_visitor *visit, void *context);

/* Fail if a node of the ring has keys in a database beyond the `databases` of
 * the contacted one. A scan would omit them. */
bool fetch_check_databases(const struct ctl *ctl, struct failure *failure);

/* Visit the keys of a list, FETCH_KEYS_MAX at a time. */
bool fetch_each(const struct key_list *list, fetch_key_visitor *visit,
                void *context);

struct fetch {
    struct pipeline *server;
    rdb_visitor *visit;
    /* Forget the items since the last KEY; that key was deleted or starts
     * again. */
    void (*discard)(void *context);
    void *context;
    uint32_t index; /* of the key that is being visited */
};

/* Visit those of at most FETCH_KEYS_MAX keys that exist, in any order. The
 * server must be Kula. */
bool fetch_values(struct fetch *fetch, const struct key_name *keys,
                  uint32_t count);

#endif
