/*
 * Find what keeps clients from the address that a node gives them: another node
 * announces it too, or the TLS certificate does not serve for it.
 */
#include "node/reports/mistake_list.h"

#include "cluster/member/member.h"
#include "redis/command/command.h"

#include <inttypes.h>
#include <stdio.h>

static const char *
client_host_of(const struct member_view *view)
{
    return view->endpoint != NULL && view->endpoint->host[0] != '\0'
               ? view->endpoint->host
               : view->facts->host;
}

/* Return the directive that would tell the two apart, or NULL. */
static const char *
find_shared_port(const struct member_view *one, const struct member_view *other,
                 uint16_t *port)
{
    const struct member_endpoint *a = one->endpoint, *b = other->endpoint;
    const struct member_cluster *x = &one->extras->cluster,
                                *y = &other->extras->cluster;
    bool has_one_host = x->host[0] != '\0' && strcmp(x->host, y->host) == 0;
    const struct {
        uint16_t a, b;
        const char *directive;
    } ports[] = {
        {a->tls_port, b->tls_port, "client-announce-port"},
        {a->port, b->port, "client-announce-port"},
        {a->role_port, b->role_port, "role-announce-port"},
        {a->sentinel_port, b->sentinel_port, "sentinel-announce-port"},
        {has_one_host ? x->port : 0, y->port, "cluster-announce-port"},
        {has_one_host ? x->replica_port : 0, y->replica_port,
         "cluster-replica-announce-port"},
    };

    for (size_t i = 0; i < ARRAY_LEN(ports); i++) {
        *port = ports[i].a;
        if (*port != 0 && *port == ports[i].b) return ports[i].directive;
    }
    return NULL;
}

/* A member that is down may be this node's predecessor. */
static void
check_ports(struct mistakes *all, const struct member_view *self)
{
    const struct members *members = ring_members(worker_ring(all->worker));
    struct member_view view;
    const char *directive;
    uint16_t port;

    if (self->endpoint == NULL) return;
    for (uint32_t i = 0; members_at(members, i, &view); i++) {
        if (view.is_self || view.health != MEMBER_UP || view.endpoint == NULL ||
            !health_is_called(worker_ring(all->worker), view.number) ||
            strcmp(client_host_of(&view), client_host_of(self)) != 0)
            continue;
        directive = find_shared_port(self, &view, &port);
        if (directive == NULL) continue;
        mistake_add(
            all, FINDING_ADDRESS_SHARED,
            "Several nodes announce the address %s to clients, which can reach "
            "only one of them there. Give each its own %s or "
            "client-announce-address.",
            mistake_address(client_host_of(self), port).text, directive);
        return;
    }
}

void
endpoint_mistakes_check_shared(struct mistakes *all,
                               char host[MEMBER_ADDRESS_MAX + 1])
{
    struct ring *ring = worker_ring(all->worker);
    const struct members *members = ring_members(ring);
    struct member_view self;

    if (members_count(members) <= 1 ||
        !members_find(members, &ring_link(ring)->self, &self))
        return;
    check_ports(all, &self);
    (void)snprintf(host, MEMBER_ADDRESS_MAX + 1, "%s", client_host_of(&self));
}

static bool
directs_clients(const struct settings *settings)
{
    return settings_int(settings, SETTING_SENTINEL_PORT) != 0 ||
           settings_int(settings, SETTING_ROLE_PORT) != 0 ||
           settings_int(settings, SETTING_CLUSTER_CLIENT_PORT) != 0;
}

static void
add_near_expiry(struct mistakes *all, int64_t left_s)
{
    enum { DAY_S = 24 * 60 * 60 };

    mistake_add(
        all, FINDING_CERTIFICATE_EXPIRING,
        "A TLS certificate or its CA expires within %" PRId64 " day%s. New TLS "
        "connections will then fail. Replace the files, and send the server "
        "SIGHUP.",
        left_s / DAY_S + 1, left_s < DAY_S ? "" : "s");
}

void
endpoint_mistakes_check_certificate(struct mistakes *all, const char *host)
{
    const struct cmd_shared *shared = worker_shared(all->worker);
    int64_t expiry_s = atomic_load(&shared->facts.tls_expiry_s);
    int64_t now_s = worker_env(all->worker)->host_ms / 1000;

    if (expiry_s != 0 && expiry_s < now_s)
        mistake_add_remedy(
            mistake_add(all,
                        settings_int(shared->settings, SETTING_PORT) == 0
                            ? FINDING_ONLY_PORT_EXPIRED
                            : FINDING_CERTIFICATE_EXPIRED,
                        "A TLS certificate or its CA has expired, so new TLS "
                        "connections fail"),
            "Replace the files, and send the server SIGHUP.");
    else if (all->near_end_s != 0)
        add_near_expiry(all, all->near_end_s - now_s);
    if (host[0] != '\0' && directs_clients(shared->settings) &&
        all->host.certificate_misses(all->host.self, host))
        mistake_add(
            all, FINDING_CERTIFICATE_LACKS_HOST,
            "The TLS certificate does not cover %s, where Sentinel and cluster "
            "clients are sent, so those that verify it cannot connect. Add it "
            "to the certificate, or set client-announce-address to a name that "
            "is covered.",
            host);
}
