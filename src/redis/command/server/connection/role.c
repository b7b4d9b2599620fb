/*
 * All offsets are equal. Reads use the ring's quorums, so no node lags.
 */
#include "redis/command/server/connection/role.h"

#include "base/memory.h"
#include "redis/command/server/admin.h"
#include "redis/command/server/cluster/cluster.h"

static struct role
role_of(const struct cmd_call *call)
{
    struct role role = {.is_replica = false};

    if (call->client->sees_roles) call->env->shared->host->role(call, &role);
    if (cluster_is_client(call)) cluster_role(call, &role);
    return role;
}

bool
role_is_replica(const struct cmd_call *call)
{
    struct role role = role_of(call);

    mem_free(role.replicas);
    return role.is_replica;
}

/* In Redis Cluster, 0 marks a replica that has never synchronized. */
int
role_offset(const struct cmd_call *call)
{
    return cluster_is_client(call) ? 1 : 0;
}

static void
put_replica_info(const struct node_address *master, int offset, struct buf *out)
{
    bool is_up = master->port != 0;

    buf_must_printf(out,
                    "role:slave\r\nmaster_host:%s\r\nmaster_port:%u\r\n"
                    "master_link_status:%s\r\n"
                    "master_last_io_seconds_ago:%d\r\n"
                    "master_sync_in_progress:0\r\nslave_read_repl_offset:%d\r\n"
                    "slave_repl_offset:%d\r\nslave_priority:100\r\n"
                    "slave_read_only:0\r\nreplica_announced:1\r\n",
                    master->host, master->port, is_up ? "up" : "down",
                    is_up ? 0 : -1, offset, offset);
}

void
role_info(const struct cmd_call *call, struct buf *out)
{
    struct role role = role_of(call);
    /* Proxies route to the nodes that report role:master. */
    bool is_unavailable = !call->client->sees_roles &&
                          atomic_load(&call->env->shared->is_unavailable);

    if (role.is_replica)
        put_replica_info(&role.master, role_offset(call), out);
    else
        buf_must_printf(out, "role:%s\r\n",
                        is_unavailable ? "unavailable" : "master");
    buf_must_printf(out, "connected_slaves:%u\r\n", role.replica_count);
    for (uint32_t i = 0; i < role.replica_count; i++) {
        buf_must_printf(
            out, "slave%u:ip=%s,port=%u,state=online,offset=%d,lag=0\r\n", i,
            role.replicas[i].host, role.replicas[i].port, role_offset(call));
    }
    mem_free(role.replicas);
}

/* ROLE */
void
admin_role(struct cmd_call *call)
{
    struct reply *reply = call->reply;
    struct role role = role_of(call);

    if (role.is_replica) {
        reply_array(reply, 5);
        reply_bulk_str(reply, "slave");
        reply_bulk_str(reply, role.master.host);
        reply_int(reply, role.master.port);
        reply_bulk_str(reply, role.master.port != 0 ? "connected" : "connect");
        reply_int(reply, role_offset(call));
        return;
    }
    reply_array(reply, 3);
    reply_bulk_str(reply, "master");
    reply_int(reply, role_offset(call));
    reply_array(reply, role.replica_count);
    for (uint32_t i = 0; i < role.replica_count; i++) {
        reply_array(reply, 3);
        reply_bulk_str(reply, role.replicas[i].host);
        reply_bulk_int(reply, role.replicas[i].port);
        reply_bulk_int(reply, role_offset(call));
    }
    mem_free(role.replicas);
}
