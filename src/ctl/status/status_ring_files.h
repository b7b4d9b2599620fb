/*
 * status_ring_files.h - find the nodes that have loaded another ring file than
 * that of --ring, or else than most nodes.
 */
#ifndef CTL_STATUS_STATUS_RING_FILES_H
#define CTL_STATUS_STATUS_RING_FILES_H

#include "ctl/gather.h"

struct status_ring_files {
    uint32_t *nodes; /* owned; their numbers */
    size_t count;
    bool is_mixed; /* the nodes differ from each other */
    struct buf warning;
};

/* A node without a ring file has no digest to compare. */
struct status_ring_files status_ring_files_check(const struct gather *gather,
                                                 const struct ctl *ctl);
void status_ring_files_deinit(struct status_ring_files *files);

#endif
