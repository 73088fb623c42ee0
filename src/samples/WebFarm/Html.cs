using System.Net;
using Microsoft.AspNetCore.Antiforgery;

static class Html
{
    public static string Encode(string? text) => WebUtility.HtmlEncode(text ?? "");

    public static IResult Page(HttpContext http, string body, int status = 200) => Results.Content($"""
        <!doctype html>
        <html lang="en"><title>Web farm</title>
        <body style="font: 16px/1.5 system-ui; max-width: 40em; margin: 2em auto">
        <nav><a href="/">Session</a> · <a href="/board">Board</a> · <a href="/chat">Chat</a> ·
        <span id="instance">Instance {http.RequestServices.GetRequiredService<EngineOptions>().Replica}</span> ·
        <span id="user">{(http.User.Identity?.Name is { } name ? Encode(name) : "Not logged in")}</span></nav>
        {body}
        """, "text/html; charset=utf-8", statusCode: status);

    public static string Form(HttpContext http, string action, string label, string? field = null)
    {
        var token = http.RequestServices.GetRequiredService<IAntiforgery>().GetAndStoreTokens(http);
        return $"""
            <form method="post" action="{action}">
            <input type="hidden" name="{token.FormFieldName}" value="{token.RequestToken}">
            {(field is null ? "" : $"<input name='{field}' aria-label='{field}' placeholder='{field}' required>")}
            <button>{label}</button></form>
            """;
    }
}
