/*
 * secrets.h - the ring secrets that a process accepts during a rotation.
 *
 * These are the secret of its start, and the last two that reloads have added.
 * So it can connect to nodes that have yet to reload, and to nodes that have
 * restarted with only the new secret. Any thread may call these functions.
 */
#ifndef BUS_SECRETS_H
#define BUS_SECRETS_H

#include "bus/link.h"

enum { SECRETS_OF_START, SECRETS_PREVIOUS, SECRETS_NEWEST, SECRETS_COUNT };

/* All zero at the start. */
struct secrets {
    struct lock lock;
    _Atomic uint32_t changes;
    struct secrets_entry {
        char data[LINK_SECRET_MAX];
        size_t size; /* 0: none */
    } previous, newest;
};

/* Return a secret as a key for proofs, in `buffer`. The secret of the start
 * stands in for one that was not added. */
struct bytes secrets_key(const struct link_ring *ring, uint32_t which,
                         char buffer[LINK_SECRET_MAX]);
bool secrets_is_newest(const struct link_ring *ring, struct bytes secret);
/* Return false if it is the newest already. Needs ring->secrets. */
bool secrets_add(const struct link_ring *ring, struct bytes secret);
/* The number of secrets that were added. */
uint32_t secrets_changes(const struct link_ring *ring);
/* Return a fingerprint of the newest secret, which both ends of an open link
 * compute alike. It differs from link to link. */
uint64_t secrets_fingerprint(const struct link *link);

#endif
