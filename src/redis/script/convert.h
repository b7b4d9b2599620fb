/*
 * convert.h - RESP to Lua values and back, by the rules of Redis 7.
 */
#ifndef REDIS_SCRIPT_CONVERT_H
#define REDIS_SCRIPT_CONVERT_H

#include "redis/resp/reply.h"
#include "redis/script/vm.h"

/* Push the value of one reply. An error becomes {err = message}. */
void convert_from_resp(lua_State *lua, struct bytes resp);
/* Write the value on top of the stack. No Lua code runs. `script_protocol` is
 * the one that redis.setresp() chose. */
void convert_to_resp(lua_State *lua, struct reply *reply, int script_protocol);

/* Push {field = text}. */
void convert_push_tagged(lua_State *lua, const char *field, struct bytes text);
/* Push {err = message}. A message without a space gets the code ERR. */
void convert_push_error(lua_State *lua, struct bytes message);
/* Write `type`, the text with spaces for line ends and zeros, and CR LF. */
void convert_put_line(struct reply *reply, char type, struct bytes text);

#endif
