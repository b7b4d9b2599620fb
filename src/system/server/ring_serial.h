/*
 * ring_serial.h - keep an older ring file from bringing back old secrets.
 *
 * kula.serial has the highest serial (config/ring_file.h) that this node has
 * loaded. A reload refuses a lower one. A start goes ahead, because the ring
 * may need the node, but it keeps the logins that the node had before.
 */
#ifndef SYSTEM_SERVER_RING_SERIAL_H
#define SYSTEM_SERVER_RING_SERIAL_H

#include "node/node.h"

struct diagnosis_sink;

/* It belongs to worker 0. */
struct ring_serial {
    int dir_fd; /* borrowed; -1: nothing is stored */
    uint64_t highest, saved;
};

/* Call it before the node is made. It marks an older file as outdated. */
void ring_serial_init(struct ring_serial *serial, struct settings *settings,
                      int dir_fd);
/* For a reload. Return false and append a line if the ring file is older. */
bool ring_serial_admits(const struct ring_serial *serial,
                        const struct settings *files, struct buf *problems);
/* The reload has applied `files`. */
void ring_serial_confirm(struct ring_serial *serial,
                         const struct settings *files, struct node *node);
/* Report if the node still runs with the older file of its start. */
void ring_serial_report(const struct ring_serial *serial,
                        const struct settings *running,
                        const struct diagnosis_sink *sink);

#endif
