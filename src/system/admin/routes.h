/*
 * routes.h - the paths besides the health checks: which reports each one takes,
 * and how they are sent.
 */
#ifndef SYSTEM_ADMIN_ROUTES_H
#define SYSTEM_ADMIN_ROUTES_H

#include "node/reports/observe.h"
#include "system/admin/recorder.h"
#include "system/admin/response.h"

struct route {
    const char *path;
    void (*send)(struct evhttp_request *request, const struct route *route,
                 const struct observation *observation,
                 const struct recorder *recorder);
    uint32_t reports, ring_reports;
    bool is_public; /* the console's files, with its sign-in form */
};

/* An unknown path has a route too, which sends 404. */
const struct route *routes_find(struct evhttp_request *request);
/* Copy the route's needs and the request's key into the observation. Return
 * false if the key is missing. */
bool routes_prepare(const struct route *route, struct evhttp_request *request,
                    struct observation *observation);
/* The request's path, without its query. */
const char *routes_path(struct evhttp_request *request);

#endif
