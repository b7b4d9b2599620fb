/*
 * ring_watch.h - notice a changed ring file, for ring-file-auto-reload.
 *
 * Kubernetes updates a Secret without a signal. A pod's hook and a restarted
 * pod have only the new file, so after a rekey they could not reach the nodes.
 */
#ifndef SYSTEM_SERVER_RING_WATCH_H
#define SYSTEM_SERVER_RING_WATCH_H

#include "config/ring_file.h"

/* Zero it before use. A file that is damaged or missing has the digest "". */
struct ring_watch {
    int64_t polled_ms;
    bool has_begun;
    char polled[RING_FILE_DIGEST_ROOM]; /* at the last poll */
    char handled[RING_FILE_DIGEST_ROOM];
};

/* On worker 0: return true once for each change. A relative name of the file
 * starts at `directory`. */
bool ring_watch_poll(struct ring_watch *watch, const struct settings *settings,
                     const char *directory, int64_t now_ms);

#endif
