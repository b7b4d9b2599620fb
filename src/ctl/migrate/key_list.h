/*
 * key_list.h - a list of keys with their databases, and a report of such keys.
 */
#ifndef CTL_MIGRATE_KEY_LIST_H
#define CTL_MIGRATE_KEY_LIST_H

#include "ctl/json.h"

struct key_name {
    uint64_t db;
    struct bytes name;
};

/* Zeroed memory is an empty list. */
struct key_list {
    struct key_name *keys; /* the names are owned copies */
    uint32_t count, room;
    uint64_t bytes; /* of memory, roughly */
};

uint64_t key_name_hash(struct key_name key);
bool key_name_equal(struct key_name a, struct key_name b);

void key_list_add(struct key_list *list, struct key_name key);
void key_list_clear(struct key_list *list);
void key_list_deinit(struct key_list *list);

enum { KEY_REPORT_MAX = 1000 };

/* Keys that have a problem. The first KEY_REPORT_MAX are kept. */
struct key_report {
    uint64_t total;
    uint64_t printed_max; /* 0: print all */
    struct key_list listed;
    char *reasons[KEY_REPORT_MAX];
};

/* Print "WHAT key NAME in database N: REASON". Return false, and print nothing,
 * if the key is listed already. */
bool key_report_add(struct key_report *report, const char *what,
                    struct key_name key, const char *reason);
/* Write "NAME": total and "NAME_keys": [{"db", "key", "reason"}, ...]. */
void key_report_json(const struct key_report *report, struct json *json,
                     const char *name);
void key_report_deinit(struct key_report *report);

#endif
