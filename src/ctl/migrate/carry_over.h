/*
 * carry_over.h - what an application relies on besides its keys: the eviction
 * policy, keyspace events and users.
 */
#ifndef CTL_MIGRATE_CARRY_OVER_H
#define CTL_MIGRATE_CARRY_OVER_H

#include "ctl/migrate/pipeline.h"

/* Zero it and set the first three fields. */
struct carry_over {
    struct pipeline *from;
    struct pipeline *to; /* NULL: assume a ring with default settings */
    bool copies;
    uint64_t problems;       /* things that should have been copied */
    struct buf copied, left; /* names, each with its length */
};

/* Name or copy what differs. An existing user is never changed, because that
 * could open the ring or lock its operator out. Returns false after setting the
 * failure. */
bool carry_over_run(struct carry_over *carry);
void carry_over_json(const struct carry_over *carry, struct json *json);
void carry_over_deinit(struct carry_over *carry);

#endif
