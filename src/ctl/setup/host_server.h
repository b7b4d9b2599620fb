/*
 * host_server.h - this host's kula-server, and how it reads a configuration.
 * The program checks more than kula-ctl can, such as the rules of users.
 */
#ifndef CTL_SETUP_HOST_SERVER_H
#define CTL_SETUP_HOST_SERVER_H

#include "config/settings.h"

/* Return the kula-server beside this program, or else its name for PATH. */
const char *host_server_program(char *out, size_t room);
/* Run --check-config on `config`, with `dir` as the data directory. Return
 * false, and its messages, if it refuses. A host without a server passes. */
bool host_server_accepts(struct bytes config, const char *dir,
                         struct buf *messages);
/* Load what a host's kula.conf sets, with its includes, and skip its errors. */
void host_server_load(const char *path, struct settings *settings);

#endif
