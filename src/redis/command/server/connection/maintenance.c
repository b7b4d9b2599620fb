#include "redis/command/server/connection/maintenance.h"

#include "redis/command/server/admin.h"

/* A client that is sent to an address that it cannot reach hangs, and a server
 * cannot detect a proxy or NAT. So `auto` needs a sign from the operator. */
bool
maintenance_is_enabled(const struct settings *settings)
{
    int64_t choice = settings_int(settings, SETTING_PLANNED_MOVES);

    if (choice != PLANNED_MOVES_AUTO) return choice == PLANNED_MOVES_YES;
    return settings_int(settings, SETTING_SENTINEL_PORT) != 0 ||
           !settings_text_is(settings, SETTING_CLIENT_ANNOUNCE_ADDRESS,
                             BYTES_LIT(""));
}

/* A node has one address for clients, whichever kind they ask for. */
static bool
parse_mode(const struct cmd_call *call, enum moves_mode *mode)
{
    static const char *const kinds[] = {"internal-ip", "internal-fqdn",
                                        "external-ip", "external-fqdn"};
    size_t i;

    *mode = cmd_arg_is(call, 2, "on") ? MOVES_ENDPOINT : MOVES_OFF;
    if (*mode == MOVES_OFF && !cmd_arg_is(call, 2, "off")) return false;
    if (call->arg_count == 3) return true;
    if (call->arg_count != 5 || *mode == MOVES_OFF ||
        !cmd_arg_is(call, 3, "moving-endpoint-type"))
        return false;
    for (i = 0; i < ARRAY_LEN(kinds); i++) {
        if (cmd_arg_is(call, 4, kinds[i])) return true;
    }
    *mode = MOVES_NO_ENDPOINT;
    return cmd_arg_is(call, 4, "none");
}

static const char *
refusal(const struct cmd_call *call)
{
    if (!maintenance_is_enabled(call->env->shared->settings))
        return "ERR maintenance notifications are disabled; see planned-moves";
    if ((call->client->flags & (CLIENT_CLUSTER | CLIENT_UNIX)) ||
        call->client->sees_roles)
        return "ERR maintenance notifications need port or tls-port";
    if (call->client->proto != 3)
        return "ERR maintenance notifications need RESP3";
    return NULL;
}

/* CLIENT MAINT_NOTIFICATIONS <ON [MOVING-ENDPOINT-TYPE type] | OFF> */
void
maintenance_command(struct cmd_call *call)
{
    enum moves_mode mode;
    const char *error;

    if (!cmd_has_connection(call)) return;
    if (!parse_mode(call, &mode)) {
        admin_syntax_error(call);
        return;
    }
    error = mode != MOVES_OFF ? refusal(call) : NULL;
    if (error != NULL) {
        reply_error(call->reply, error);
        return;
    }
    call->client->moves.mode = (uint8_t)mode;
    if (mode != MOVES_OFF)
        atomic_store(&call->env->shared->has_movable_clients, true);
    reply_ok(call->reply);
}

/* After MOVING, node-redis 6 is back in the database and user of its options,
 * and the application would write there unawares. Its handshake ends with
 * CLIENT MAINT_NOTIFICATIONS, so any later change is the application's. */
void
maintenance_note_change(struct client *client)
{
    if (client->moves.mode != MOVES_OFF &&
        client_uses_library(client, "node-redis"))
        client->moves.mode = MOVES_OFF;
}
