#include "cli/backup/s3_http.h"

#include "cli/backup/s3_client.h"
#include "cli/backup/aws_config.h"
#include "cli/common/read_file.h"
#include "server/self/address.h"
#include "wire/http/message.h"
#include "wire/s3/text.h"

#include <curl/curl.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#define IDLE_SECONDS     120L
#define FIELDS_BYTES_MAX (64 * KIB)
#define BODY_BYTES_MAX   (256 * MIB) /* a server may ignore Range, and send a whole object */

/* Errors with a status 4xx that do not blame the request as it was sent. */
#define TRANSIENT_CODES                                                                            \
    "RequestTimeout IncompleteBody BadDigest XAmzContentSHA256Mismatch OperationAborted "          \
    "ConditionalRequestConflict Throttling IDPCommunicationError ClientDisconnect "                \
    "ClientDisconnected"

static _Thread_local char s3_problem[600];
static pthread_key_t curl_handle_key;

bool s3_http_fail(const char *format, ...)
{
    va_list args;

    va_start(args, format);
    (void)vsnprintf(s3_problem, sizeof s3_problem, format, args);
    va_end(args);
    return false;
}

const char *s3_http_problem(void) { return s3_problem; }

bool s3_url_parse(str text, struct s3_url *out)
{
    str scheme = str_begins(text, STR("https://")) ? STR("https://") : STR("http://");
    size_t len = 0;

    if (!str_take_prefix(&text, scheme) || !http_is_field_value(text)) return false;
    while (len < text.len && !strchr("/?#@\\ \t", text.at[len])) len++;
    *out = (struct s3_url){scheme, {text.at, len}, {text.at + len, text.len - len}};
    return len && (len == text.len || text.at[len] == '/');
}

/* ---- Connections ---- */

static void free_handle(void *curl) { curl_easy_cleanup(curl); }

static void init_library(void)
{
    if (curl_global_init(CURL_GLOBAL_DEFAULT) || pthread_key_create(&curl_handle_key, free_handle))
        panic("libcurl cannot start");
}

static void start_library(void)
{
    static pthread_once_t curl_once = PTHREAD_ONCE_INIT;

    pthread_once(&curl_once, init_library);
}

void s3_client_forget_connection(void)
{
    start_library();
    (void)pthread_setspecific(curl_handle_key, NULL);
}

static CURL *thread_handle(void)
{
    start_library();
    CURL *curl = pthread_getspecific(curl_handle_key);
    if (!curl) curl = curl_easy_init();
    if (!curl || pthread_setspecific(curl_handle_key, curl)) panic("libcurl cannot start");
    return curl;
}

static bool is_this_machine(str authority)
{
    str name = s3_take_prefix(&authority, "[") ? s3_take_until(&authority, ']')
                                               : s3_take_until(&authority, ':');
    char host[256];

    (void)snprintf(host, sizeof host, "%.*s", STR_ARG(name));
    const char *dot = strrchr(host, '.');
    return host_is_loopback(host) || host_is_any(host) ||
           str_is_word(str_of(dot ? dot + 1 : host), "localhost");
}

/* libcurl does not read OpenSSL's variables, and fails if the system's bundle is missing. */
static void set_trust(CURL *curl)
{
    const char *bundle = aws_variable("AWS_CA_BUNDLE", NULL), *file = NULL, *dir = NULL;

    curl_easy_getinfo(curl, CURLINFO_CAINFO, &file);
    curl_easy_getinfo(curl, CURLINFO_CAPATH, &dir);
    file = aws_variable("SSL_CERT_FILE", file);
    if (file && access(file, R_OK)) file = NULL;
    curl_easy_setopt(curl, CURLOPT_CAINFO, bundle ? bundle : file);
    curl_easy_setopt(curl, CURLOPT_CAPATH, bundle ? NULL : aws_variable("SSL_CERT_DIR", dir));
}

struct activity {
    curl_off_t bytes;
    nanos at;
};

/* libcurl's minimum speed would end a slow copy, during which S3 sends only an occasional blank. */
static int is_stalled(void *context, curl_off_t to_receive, curl_off_t received, curl_off_t to_send,
                      curl_off_t sent)
{
    struct activity *last = context;
    nanos now = tool_now(NULL);

    (void)to_receive, (void)to_send;
    if (received + sent != last->bytes) *last = (struct activity){received + sent, now};
    return now - last->at > IDLE_SECONDS * NANOS_SEC;
}

/* ---- One exchange ---- */

static size_t take_body(char *bytes, size_t size, size_t count, void *body)
{
    return buf_append_try(body, bytes, size * count) ? 0 : count;
}

static size_t take_field(char *bytes, size_t size, size_t count, void *fields)
{
    str line = without_blanks(str_from(bytes, size * count));

    if (str_begins(line, STR("HTTP/")))
        buf_clear(fields);
    else if (memchr(line.at, ':', line.len) &&
             (buf_append_try(fields, line.at, line.len) || buf_append_try(fields, "\n", 1)))
        return 0;
    return count;
}

static struct curl_slist *append_fields(struct curl_slist *list, str lines)
{
    struct buf text = {0};

    while (lines.len) {
        buf_append_str(&text, s3_take_until(&lines, '\n'));
        buf_append_u8(&text, 0);
        list = curl_slist_append(list, (const char *)buf_bytes(&text));
        if (!list) panic("libcurl is out of memory");
        buf_done(&text);
    }
    return list;
}

static bool is_permanent(CURLcode result)
{
    return result == CURLE_PEER_FAILED_VERIFICATION || result == CURLE_SSL_CACERT_BADFILE ||
           result == CURLE_URL_MALFORMAT || result == CURLE_UNSUPPORTED_PROTOCOL ||
           result == CURLE_WRITE_ERROR;
}

static bool exchange(const struct s3_http_request *q, str authority, struct s3_http_response *out)
{
    CURL *curl = thread_handle();
    /* A field without a value turns off libcurl's default. */
    struct curl_slist *fields = append_fields(append_fields(NULL, q->fields),
                                              STR("Expect:\nContent-Type:\n"));
    struct activity activity = {.at = tool_now(NULL)};
    char detail[CURL_ERROR_SIZE] = "", *location = NULL;
    struct buf url = {0};
    long status = 0, proxy_status = 0;

    buf_printf(&url, "%.*s%c", STR_ARG(q->url), 0);
    curl_easy_setopt(curl, CURLOPT_URL, (const char *)buf_bytes(&url));
    curl_easy_setopt(curl, CURLOPT_PATH_AS_IS, 1L);
    curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, q->method);
    curl_easy_setopt(curl, CURLOPT_HTTPHEADER, fields);
    if (!strcmp(q->method, "PUT") || !strcmp(q->method, "POST")) {
        curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)q->body.len);
        curl_easy_setopt(curl, CURLOPT_POSTFIELDS, q->body.len ? (const char *)q->body.at : "");
    }
    if (is_this_machine(authority)) curl_easy_setopt(curl, CURLOPT_PROXY, "");
    set_trust(curl);
    curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
    curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, is_stalled);
    curl_easy_setopt(curl, CURLOPT_XFERINFODATA, &activity);
    curl_easy_setopt(curl, CURLOPT_HEADERFUNCTION, take_field);
    curl_easy_setopt(curl, CURLOPT_HEADERDATA, &out->fields);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, take_body);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, &out->body);
    curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, detail);

    CURLcode result = curl_easy_perform(curl);
    if (!result) curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    curl_easy_getinfo(curl, CURLINFO_HTTP_CONNECTCODE, &proxy_status);
    curl_easy_getinfo(curl, CURLINFO_REDIRECT_URL, &location);
    if (location) buf_append_text(&out->location, location);
    out->status = (u32)status;
    out->is_transient = !is_permanent(result) && proxy_status / 100 != 4;
    curl_easy_reset(curl); /* keeps the connections */
    curl_slist_free_all(fields);
    buf_done(&url);

    const char *reason = detail[0] ? detail : curl_easy_strerror(result);
    if (result == CURLE_WRITE_ERROR) reason = "the response is too large";
    if (result == CURLE_ABORTED_BY_CALLBACK) reason = "the connection has timed out";
    return !result || s3_http_fail("no HTTP answer from %.*s: %s", STR_ARG(authority), reason);
}

bool s3_http_send(const struct s3_http_request *request, struct s3_http_response *out)
{
    struct s3_url url;

    s3_http_response_done(out);
    buf_init(&out->fields, FIELDS_BYTES_MAX);
    buf_init(&out->body, request->body_bytes_max ? request->body_bytes_max : BODY_BYTES_MAX);
    if (!s3_url_parse(request->url, &url))
        return s3_http_fail("%.*s is no http or https URL", STR_ARG(request->url));
    if (!exchange(request, url.authority, out)) return false;

    u32 status = out->status;
    bool is_accepted = status / 100 == 2;
    if (is_accepted && request->wants_data) return true;
    str document = without_blanks(buf_str(&out->body));
    if (!document.len || s3_xml_parse(document, &out->arena, &out->root)) out->root = NULL;
    const struct s3_element *error = out->root; /* STS wraps its Error in an ErrorResponse */
    if (error && !s3_xml_is(error, "Error")) error = s3_xml_child(error, "Error");
    if (error) out->code = s3_xml_text(error, "Code");
    out->is_transient = is_accepted || status == 408 || status == 429 ||
                        (status >= 500 && status != 501 && status != 505 && status != 507) ||
                        s3_http_has_code(out, TRANSIENT_CODES);
    if (error)
        return s3_http_fail("%.*s answers %.*s: %.*s", STR_ARG(url.authority), STR_ARG(out->code),
                            STR_ARG(s3_xml_text(error, "Message")));
    return is_accepted || s3_http_fail("%.*s answers %u", STR_ARG(url.authority), status);
}

void s3_http_response_done(struct s3_http_response *response)
{
    buf_done(&response->fields);
    buf_done(&response->body);
    buf_done(&response->location);
    mem_arena_done(&response->arena);
    *response = (struct s3_http_response){0};
}

str s3_http_field(const struct s3_http_response *response, const char *name)
{
    return http_fields_get((struct http_fields){buf_str(&response->fields)}, name);
}

bool s3_http_has_code(const struct s3_http_response *response, const char *codes)
{
    for (str rest = str_of(codes); rest.len;)
        if (str_equal(s3_take_until(&rest, ' '), response->code)) return true;
    return false;
}
