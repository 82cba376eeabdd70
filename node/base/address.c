/* See address.h. */
#include "node/base/address.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>

#include "common/text/host_port.h"

bool address_parse(const char *text, struct address *ret_address)
{
    struct host_port parsed;
    char why[HOST_PORT_WHY_BYTES_MAX];
    if (!host_port_parse(text, 0, &parsed, why)) {
        return false;
    }
    memcpy(ret_address->host, parsed.host, sizeof(ret_address->host));
    ret_address->port = parsed.port;
    return true;
}

void address_format(const struct address *address, char *ret_text, size_t size)
{
    bool v6 = strchr(address->host, ':') != NULL;
    (void)snprintf(ret_text, size, "%s%s%s:%u", v6 ? "[" : "", address->host, v6 ? "]" : "", address->port);
}

/* However it is written: getaddrinfo() takes 0.0 and 0:0::0 for them, too. */
bool address_wildcard(const struct address *address)
{
    struct in_addr v4;
    struct in6_addr v6;
    return (inet_aton(address->host, &v4) == 1 && v4.s_addr == INADDR_ANY) ||
           (inet_pton(AF_INET6, address->host, &v6) == 1 && IN6_IS_ADDR_UNSPECIFIED(&v6));
}

bool address_resolve(const struct address *address, struct sockaddr_storage *ret_sockaddr, char *message,
                     size_t message_size)
{
    struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE};
    struct addrinfo *found = NULL;
    char port[8];
    (void)snprintf(port, sizeof(port), "%u", address->port);
    int error = getaddrinfo(address->host, port, &hints, &found);
    if (error != 0) {
        (void)snprintf(message, message_size, "cannot resolve the host %s: %s", address->host,
                       gai_strerror(error));
        return false;
    }
    memset(ret_sockaddr, 0, sizeof(*ret_sockaddr));
    memcpy(ret_sockaddr, found->ai_addr, found->ai_addrlen);
    freeaddrinfo(found);
    return true;
}
