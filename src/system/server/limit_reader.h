/*
 * limit_reader.h - follow a container's memory limit while the node runs.
 *
 * A pod's resize, `docker update` and `systemctl set-property` change it. The
 * files of a control group can be slow to read, so a thread of its own does it.
 * maxmemory stays as it is, or a lowered limit would evict keys unasked.
 */
#ifndef SYSTEM_SERVER_LIMIT_READER_H
#define SYSTEM_SERVER_LIMIT_READER_H

#include "base/base.h"

struct chore;
struct cmd_shared;

struct limit_reader {
    struct cmd_shared *shared;
    struct chore *chore;
    int64_t due_ms;
    uint64_t last_bytes; /* the previous reading */
};

/* Call it before the workers start. Return false if there is no thread. */
bool limit_reader_start(struct limit_reader *reader, struct cmd_shared *shared);
/* These two do nothing to a zeroed reader. */
void limit_reader_tick(struct limit_reader *reader, int64_t now_ms);
void limit_reader_stop(struct limit_reader *reader);

#endif
