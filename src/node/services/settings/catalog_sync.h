/*
 * catalog_sync.h - save the catalog (member/catalog.h), and keep it equal on
 * all nodes.
 *
 *     topic             question     answer
 *     CATALOG_MERGE     records      once they are merged and saved: from level
 *                                    13, the users that outrank theirs
 *     CATALOG_COMPARE   u64 digest   nothing if equal; u64 digest | all records
 *     CATALOG_REPEAT    one put      u8 1 if its value is already saved here
 *
 * To change the catalog, a command asks CATALOG_MERGE with includes_self. For
 * what that misses, a node compares its catalog with each peer that becomes
 * reachable, and then with one peer a second. If the peer's turns out to lack
 * something, it gets all records. A ring without records sends nothing.
 *
 * After a comparison, this node has all that the peer had, and the peer's later
 * changes get higher versions. Only that lets tombstones be purged. So a node
 * that is cut off keeps them, and in the end refuses new names.
 *
 * A put may be left out if every member confirms CATALOG_REPEAT. Fewer will not
 * do: any other may have a later change, which would then win.
 *
 * Records that are named after a node are deleted soon after it has left,
 * unless the ring still uses its password.
 */
#ifndef NODE_SERVICES_SETTINGS_CATALOG_SYNC_H
#define NODE_SERVICES_SETTINGS_CATALOG_SYNC_H

#include "base/lock.h"
#include "cluster/member/catalog.h"
#include "cluster/member/member.h"
#include "node/services/service/service.h"
#include "redis/command/peer_query.h"
#include "ring/map.h"

#include <string.h>

/* `file` is the saved NODE_FILE_CATALOG, or empty. The caller frees the
 * result. */
struct catalog *catalog_sync_init(struct node *node, struct bytes file);
/* Save any changes. Return false if that failed. */
bool catalog_sync_save(struct node *node);

void catalog_sync_answer(struct worker *worker, enum peer_topic topic,
                         struct bytes question, struct buf *answer);
/* Return true, with all records, if the answering node lacks some. */
bool catalog_sync_take(struct worker *worker, uint32_t from,
                       enum peer_topic topic, struct bytes answer,
                       struct buf *records);
/* Call on worker 0 with each tick. Return a node to compare with, or 0. */
uint16_t catalog_sync_tick(struct worker *worker, struct buf *question);

/* Return true if the record is named after a present member. The ring lock is
 * held. */
static inline bool
catalog_sync_has_member(const struct members *members,
                        const struct catalog_record *record)
{
    struct member_view view;
    struct node_id id;

    if (record->name.size != sizeof(id.bytes)) return false;
    memcpy(id.bytes, record->name.data, sizeof(id.bytes));
    return members_find(members, &id, &view) && view.health != MEMBER_REMOVED;
}

extern const struct service catalog_sync_service;

#endif
