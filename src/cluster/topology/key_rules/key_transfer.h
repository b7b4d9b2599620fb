/*
 * key_transfer.h - the commands of one of the mover's steps, one at a time.
 *
 * It walks the replica sets in turn. What it has read is stored in
 * the keys' sets every 512 KiB.
 */
#ifndef CLUSTER_TOPOLOGY_KEY_RULES_KEY_TRANSFER_H
#define CLUSTER_TOPOLOGY_KEY_RULES_KEY_TRANSFER_H

#include "cluster/topology/key_rules/move_format.h"
#include "ring/sets.h"

enum { KEY_TRANSFER_ARGS = 3 };

struct key_transfer;

/* `verb` reads or drops. Copies the table. */
struct key_transfer *key_transfer_new(enum move_verb verb, uint64_t change,
                                      const struct ring_sets *table);
void key_transfer_free(struct key_transfer *transfer); /* accepts NULL */

/* Return false if the transfer has ended. Otherwise fill `args`, which are
 * valid until the reply is passed in. */
bool key_transfer_next(struct key_transfer *transfer,
                       struct bytes args[KEY_TRANSFER_ARGS]);
/* `reply` is in RESP. */
void key_transfer_reply(struct key_transfer *transfer, struct bytes reply);
/* Return why it has ended early, or NULL. */
const char *key_transfer_failure(const struct key_transfer *transfer);

#endif
