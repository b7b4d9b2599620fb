/*
 * tunnel.h - TLS for hiredis, which supports it only from version 1.0.
 *
 * After the handshake, a thread relays between the TLS socket and a socket
 * pair. The caller's descriptor becomes the other end of the pair, so it reads,
 * writes and polls plain bytes as before.
 */
#ifndef CTL_TUNNEL_H
#define CTL_TUNNEL_H

#include "ctl/ctl.h"
#include "system/os/net/tls_context.h"

struct tunnel;

/* Secure the connected, blocking socket `fd`, whose time-outs limit the
 * handshake and must be set again afterwards. Return NULL and the reason. */
struct tunnel *tunnel_open(const struct ctl_tls *options, const char *host,
                           int fd, char why[TLS_WHY_BYTES]);
/* The TLS error that has ended the connection, or NULL. */
const char *tunnel_error(struct tunnel *tunnel);
/* Call after closing the descriptor. NULL is fine. */
void tunnel_free(struct tunnel *tunnel);

#endif
