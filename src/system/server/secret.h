/*
 * secret.h - load the ring secret from ring-secret or ring-secret-file.
 *
 * Only a file's final line endings are removed here. The bus handshake ignores
 * a BOM and blanks, but needs them for peers that speak its version 1.
 */
#ifndef SYSTEM_SERVER_SECRET_H
#define SYSTEM_SERVER_SECRET_H

#include "bus/link.h"
#include "config/settings.h"

enum { SECRET_WHY_BYTES = 512 };

/* Read the secret without logging. A pipe is not consumed, and leaves `secret`
 * empty. A relative path starts at `dir_fd`. On false, `why` has the cause. */
bool secret_peek(const struct settings *settings, int dir_fd,
                 struct buf *secret, char why[SECRET_WHY_BYTES]);
bool secret_is_configured(const struct settings *settings);
/* Fill link->secret, which stays empty if neither directive is set. Errors and
 * warnings are logged. */
WARN_UNUSED int secret_load(struct link_ring *link,
                            const struct settings *settings);

#endif
