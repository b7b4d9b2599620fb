/*
 * saving.h - the state that save.c and implied_log.c share.
 */
#ifndef NODE_STORAGE_SAVING_H
#define NODE_STORAGE_SAVING_H

#include "node/services/service/api.h"
#include "node/storage/save.h"

struct saving {
    struct log_request request;
    _Atomic int stop;               /* enum stop_request of save.c */
    _Atomic bool is_stop_with_save; /* SHUTDOWN SAVE in a ring */
    _Atomic bool is_recovering;     /* from an implied log */
    _Atomic bool needed_log;        /* at the last tick */
    bool began_with_log;            /* an implied one */
    enum save_obstacle directory;
    _Atomic bool has_fewer_copies; /* some prefix, than the ring */
    _Atomic bool is_refilling;     /* it began empty, and is not yet in sync */
    _Atomic bool lacks_space;      /* its log, during that refill */
    _Atomic int error;
    /* Worker 0. */
    uint32_t wait_score; /* rises in ticks that find writers waiting */
    bool is_disk_slow;
    bool is_for_stop;     /* the end of the present save decides on the stop */
    int64_t ask_again_ms; /* for a log that could not be opened */
};

static inline struct saving *
saving_of(const struct node *node)
{
    return node_state(node, SERVICE_SAVE);
}

/* implied_log.c */
bool saving_has_appendonly(const struct node *node);
/* Return true if save rules exist, and nothing hinders them. */
bool saving_has_rules(const struct node *node);
/* Return true if the commit log has all keys, and the next start loads it. */
bool saving_has_whole_log(const struct node *node);
/* Worker 0. */
void implied_log_tick(struct worker *worker);

#endif
