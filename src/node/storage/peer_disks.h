/*
 * peer_disks.h - how much data the ring could commit without this node's disk.
 *
 * A node that is short of space uses this to decide between evicting keys from
 * all copies and stepping aside.
 */
#ifndef NODE_STORAGE_PEER_DISKS_H
#define NODE_STORAGE_PEER_DISKS_H

#include "base/base.h"

struct ring;

/* What a node reports if its disk is no limit. */
#define PEER_DISKS_UNLIMITED (UINT64_MAX / 2)
#define PEER_DISKS_UNKNOWN UINT64_MAX

/* Return the live bytes of this node at which too few other owners of one of
 * its sets have space for a write. Return PEER_DISKS_UNKNOWN while too few have
 * reported. `ring` may be NULL. Takes the ring lock. */
uint64_t peer_disks_capacity(struct ring *ring);

#endif
