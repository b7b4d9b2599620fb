/*
 * access.h - read the request headers that decide who may ask.
 */
#ifndef SYSTEM_ADMIN_ACCESS_H
#define SYSTEM_ADMIN_ACCESS_H

#include "base/buf.h"

/* Read an Authorization header. A Bearer token, or Basic with an empty user
 * name, is the default user's password. Return false for anything else. */
bool access_credentials(const char *header, struct buf *user,
                        struct buf *password);

/* Return true if a Host header names "localhost", a loopback address, or
 * `own_name`, with any port. A page that reaches a loopback port through DNS
 * rebinding sends its own host name. */
bool access_host_is_local(const char *header, const char *own_name);

#endif
