/*
 * response.h - send HTTP responses, with the headers that all of them share.
 *
 * Each function ends the request, which must not be used afterwards.
 */
#ifndef SYSTEM_ADMIN_RESPONSE_H
#define SYSTEM_ADMIN_RESPONSE_H

#include "system/admin/document.h"

#include <event2/http.h>

enum response_status {
    STATUS_OK = 200,
    STATUS_BAD_REQUEST = 400,
    STATUS_UNAUTHORIZED = 401,
    STATUS_FORBIDDEN = 403,
    STATUS_NOT_FOUND = 404,
    STATUS_BAD_METHOD = 405,
    STATUS_UNAVAILABLE = 503,
};

void response_send(struct evhttp_request *request, enum response_status status,
                   const char *type, struct bytes body);
void response_text(struct evhttp_request *request, enum response_status status,
                   const char *text);
/* Send {"schema":"kula.NAME/1","ok":true} plus the members of `body`. */
void response_json(struct evhttp_request *request, const char *name,
                   json_t *body);
/* Send {"schema":"kula.error/1","ok":false,"error":TEXT}. */
void response_error(struct evhttp_request *request, enum response_status status,
                    const char *text);

#endif
