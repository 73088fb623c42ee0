using System;
using System.Linq;
using System.Net;
using CoreEngine.IO.Transport;

namespace CoreEngine.Settings;

/// <summary>Reads an address from a setting or a command line, and explains a refusal. Looks up no name.</summary>
internal static class AddressText
{
    internal const string Local = "an IP address and port, such as 127.0.0.1:7101, 0.0.0.0:7101 or [::]:7101";
    internal const string Remote = "a host and port, such as node1:7101, 10.0.0.1:7101 or [::1]:7101";

    private const string BadPort = "lacks a port from 1 to 65535";

    /// <returns>An address to connect to, or null.</returns>
    internal static EndPoint? ParseRemote(string text) =>
        PeerAddress.TryParse(text.Trim(), out EndPoint? address) ? address : null;

    /// <param name="allowsAnyPort">Accepts port 0, for which the system picks a port.</param>
    /// <returns>An address to listen on, or null. The only name that it accepts is localhost.</returns>
    internal static IPEndPoint? ParseLocal(string text, bool allowsAnyPort = false) => ParseRemote(text) switch
    {
        IPEndPoint address => address,
        DnsEndPoint name when IsLocalhost(name) => new(IPAddress.Loopback, name.Port),
        null when allowsAnyPort && text.Trim() is [.. var host, ':', '0'] && ParseLocal($"{host}:1") is { } any =>
            new(any.Address, 0),
        _ => null,
    };

    internal static bool IsLocalhost(DnsEndPoint name) =>
        "localhost".Equals(name.Host, StringComparison.OrdinalIgnoreCase);

    /// <summary>Completes a message that begins with the name of the setting.</summary>
    internal static string Explain(string text, string expected)
    {
        // A pasted connection string may hold a password.
        int user = text.LastIndexOf('@');
        int option = text.IndexOf('=', StringComparison.Ordinal);
        string shown = option >= 0 ? (user < 0 ? $"{text[..option]}=..." : "...")
            : user >= 0 ? $"...{text[user..]}"
            : text;
        string cause = CauseOf(ClusterLayout.Expand(text.Trim(), 1)) is { } found ? $", which {found}" : "";
        return text is "" ? $"is required: {expected}" : $"is {SettingText.Quote(shown)}{cause}; expected {expected}";
    }

    private static string? CauseOf(string text)
    {
        int colon = text.LastIndexOf(':');
        string host = text[..int.Max(colon, 0)];
        bool isNumeric = host.All(static letter => letter is '.' or (>= '0' and <= '9'));
        return text switch
        {
            _ when ParseRemote(text) is not null => null,
            _ when text.Contains("://", StringComparison.Ordinal) => "is a URL",
            _ when text.AsSpan().ContainsAny(",;") => "is a list",
            _ when text.Any(static it => it == ' ' || SettingText.IsHidden(it)) => "has a space or a hidden character",
            _ when text.AsSpan().ContainsAny("{$<") => "has an unknown placeholder or a variable",
            _ when colon < 0 || text[^1] is ']' or ':' => "lacks a host or a port",
            _ when host.Contains(':', StringComparison.Ordinal) && host[0] != '[' => "needs brackets if it is IPv6",
            _ when isNumeric && host.Split('.').Any(static part => part is ['0', _, ..]) =>
                "has a leading zero that can mean an octal number",
            _ when isNumeric => ParseRemote($"{host}:1") is null ? "lacks four numbers from 0 to 255" : BadPort,
            _ => ParseRemote($"{host}:1") is null ? null : BadPort,
        };
    }
}
