#include "ctl/value.h"

#include "base/number.h"

size_t
value_count(const redisReply *array)
{
    if (array == NULL || array->type != REDIS_REPLY_ARRAY) return 0;
    return array->elements;
}

const redisReply *
value_at(const redisReply *array, size_t index)
{
    return index < value_count(array) ? array->element[index] : NULL;
}

const redisReply *
value_find(const redisReply *map, const char *name)
{
    size_t count = value_count(map), i;

    for (i = 0; i + 1 < count; i += 2) {
        const redisReply *at = map->element[i];

        if ((at->type == REDIS_REPLY_STRING ||
             at->type == REDIS_REPLY_STATUS) &&
            !strcmp(at->str, name))
            return map->element[i + 1];
    }
    return NULL;
}

int64_t
value_number(const redisReply *reply)
{
    return reply != NULL && reply->type == REDIS_REPLY_INTEGER ? reply->integer
                                                               : 0;
}

int64_t
value_int(const redisReply *map, const char *name)
{
    return value_number(value_find(map, name));
}

const char *
value_text(const redisReply *map, const char *name)
{
    const redisReply *found = value_find(map, name);

    if (found == NULL || (found->type != REDIS_REPLY_STRING &&
                          found->type != REDIS_REPLY_STATUS)) {
        return "";
    }
    return found->str;
}

const redisReply *
value_node(const redisReply *map, int64_t number)
{
    return datum_node(value_datum(map), number).value;
}

struct bytes
value_info(const redisReply *info, const char *name)
{
    size_t size = strlen(name);
    const char *at =
        info != NULL && info->type == REDIS_REPLY_STRING ? info->str : NULL;

    while (at != NULL && *at != '\0') {
        if (!strncmp(at, name, size) && at[size] == ':')
            return bytes_of(at + size + 1, strcspn(at + size + 1, "\r\n"));
        at = strchr(at, '\n');
        if (at != NULL) at++;
    }
    return bytes_of("", 0);
}

int64_t
value_info_int(const redisReply *info, const char *name)
{
    int64_t value;

    return number_parse_int(value_info(info, name), &value) ? value : 0;
}

struct bytes
value_bytes(const redisReply *reply)
{
    if (reply == NULL || (reply->type != REDIS_REPLY_STRING &&
                          reply->type != REDIS_REPLY_STATUS))
        return BYTES_LIT("");
    return bytes_of(reply->str, reply->len);
}

bool
value_is_error(const redisReply *reply, const char *prefix)
{
    return reply != NULL && reply->type == REDIS_REPLY_ERROR &&
           !strncmp(reply->str, prefix, strlen(prefix));
}

static const void *
read_field(const void *map, const char *name)
{
    return value_find(map, name);
}

static const void *
read_element(const void *array, size_t index)
{
    return value_at(array, index);
}

static size_t
read_count(const void *array)
{
    return value_count(array);
}

static int64_t
read_number(const void *value)
{
    return value_number(value);
}

static const char *
read_text(const void *value)
{
    return value_bytes(value).data;
}

static const struct datum_reader reader = {read_field, read_element, read_count,
                                           read_number, read_text};

struct datum
value_datum(const redisReply *reply)
{
    return (struct datum){&reader, reply};
}
