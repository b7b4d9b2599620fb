/*
 * ring_setup.h - what makes this process one of a ring: the bus's listeners,
 * the shared secret, seeds, what the node says of itself, and the small files
 * of its last life.
 *
 *   kula.members   what node_effects.save gave for NODE_FILE_MEMBERS
 *   kula.ceiling   8 bytes, little endian: a stamp above all that were minted
 *   kula.catalog   member/catalog.h; also of a node without a ring
 */
#ifndef SYSTEM_SERVER_RING_SETUP_H
#define SYSTEM_SERVER_RING_SETUP_H

#include "base/lock.h"
#include "bus/secrets.h"
#include "config/settings.h"
#include "node/node.h"
#include "system/os/loop/loop.h"
#include "system/server/identity.h"
#include "system/server/reload.h"

enum { RING_SETUP_MEMBERS_MAX = 64 << 20 }; /* bytes of kula.members */

struct ring_setup {
    struct node_ring ring;
    struct secrets secrets;
    bool has_bus; /* false: no port for it; this node stays alone */
    struct buf saved, stopped, debts, catalog;
    int dir_fd;        /* of the data directory at the start */
    bool is_transient; /* its node id ends with the process */
    /* by file: */
    struct lock save_locks[NODE_FILES];
    bool cannot_save[NODE_FILES]; /* and it was said */
};

/* Opens the bus and fills `ring`; the listeners belong to `loops`. Anything
 * but ERR_OK ends the start; the log says why. ring_setup_deinit follows in
 * any case. */
WARN_UNUSED int ring_setup_init(struct ring_setup *setup,
                                const struct settings *settings,
                                const struct identity *identity,
                                struct loops *loops);
void ring_setup_deinit(struct ring_setup *setup);
/* Apply bind-source-addr to future bus connections; any thread. */
void ring_setup_source(const struct settings *settings, struct loops *loops);
/* Fill in the data centre and rack. Return false, and log, if one is too long.
 */
bool ring_setup_location(struct member_facts *facts,
                         const struct settings *settings);
const char *ring_setup_file_name(enum node_file file);
/* node_effects.save; any thread. */
bool ring_setup_save(struct ring_setup *setup, enum node_file file,
                     struct bytes bytes);

struct tls_setup;

/* Call mistakes_start() with what the listeners, certificates and files tell.
 */
struct mistakes *ring_setup_watch(struct node *node, struct tls_setup *tls,
                                  struct reload *reload);

#endif
