/*
 * saver.h - write a node's small files, at once or on a thread of their own,
 * and let the node see how long that takes.
 */
#ifndef SYSTEM_SERVER_SAVER_H
#define SYSTEM_SERVER_SAVER_H

#include "system/server/ring_setup.h"

/* Zeroed memory is a saver that has not started. */
struct saver {
    struct ring_setup *setup;
    struct node *node; /* set it once it exists, if it has a ring */
    struct chore *chore;
    struct lock members_lock; /* keeps the writes of kula.members in order */
    struct lock queue_lock;   /* of `queued`; never held across I/O */
    struct buf queued;        /* the next kula.members, or empty */
    _Atomic bool must_retry;
};

/* Return false if the thread cannot be created. */
bool saver_start(struct saver *saver, struct ring_setup *setup);
/* Finish what is queued. Only saver_write() and saver_stop() may follow. */
void saver_stop(struct saver *saver);
/* These are node_effects.save, save_soon and save_members_later. */
bool saver_write(struct saver *saver, enum node_file file, struct bytes bytes);
void saver_wake(struct saver *saver);
void saver_queue_members(struct saver *saver, struct bytes bytes);
/* Retry a queued write that has failed. */
void saver_tick(struct saver *saver);

#endif
