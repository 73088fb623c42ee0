using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Net;
using System.Net.Sockets;

namespace CoreEngine.Cli.Config;

/// <summary>An address and port in text: <c>127.0.0.1:7001</c>, <c>[::1]:7001</c> or <c>localhost:7001</c>.</summary>
internal static class EndpointText
{
    /// <summary>What an address must look like, for messages.</summary>
    internal const string Remedy = "write ADDRESS:PORT with a numeric address, such as 127.0.0.1:7101 or [::1]:7101";

    /// <summary>As <see cref="Remedy"/>, for an address to connect to.</summary>
    internal const string RemoteRemedy = "write ADDRESS:PORT, such as node2:7101, 127.0.0.1:7101 or [::1]:7101";

    /// <summary>Reads an address to connect to, which may have a host name. The name is not resolved.</summary>
    internal static bool TryParseRemote(string text, [NotNullWhen(true)] out EndPoint? endpoint)
    {
        endpoint = TryParse(text, out IPEndPoint? numeric) ? numeric : null;
        return endpoint is not null || Peer.TryParseEndPoint(text, out endpoint);
    }

    /// <summary>Reads a command-line address and resolves it once, preferring IPv4.</summary>
    /// <exception cref="BadInputException">The text is invalid or the name does not resolve.</exception>
    internal static IPEndPoint Resolve(string option, string text)
    {
        if (!TryParseRemote(text, out EndPoint? endpoint))
        {
            throw new BadInputException($"{option}: \"{text}\" is not an address; {RemoteRemedy}");
        }

        if (endpoint is not DnsEndPoint name)
        {
            return (IPEndPoint)endpoint;
        }

        try
        {
            IPAddress? address = Dns.GetHostAddresses(name.Host).MinBy(static ip => ip.AddressFamily);
            return new IPEndPoint(address ?? throw new SocketException((int)SocketError.NoData), name.Port);
        }
        catch (SocketException error)
        {
            throw new BadInputException($"{option}: {name.Host} does not resolve ({error.Message}); check the name");
        }
    }

    /// <summary>
    /// Reads an endpoint; names are not looked up, except localhost. Port 0 is no endpoint to connect to.
    /// </summary>
    internal static bool TryParse(string text, [NotNullWhen(true)] out IPEndPoint? endpoint)
    {
        const string Local = "localhost:";
        if (text.StartsWith(Local, StringComparison.OrdinalIgnoreCase))
        {
            text = string.Concat("127.0.0.1:", text[Local.Length..]);
        }

        // Without a colon after the address the parser would take port 0 silently.
        endpoint = null;
        int colon = text.LastIndexOf(':');
        bool hasPort = colon > 0
            && (text[colon - 1] == ']' || text.IndexOf(':', StringComparison.Ordinal) == colon);
        return hasPort && IPEndPoint.TryParse(text, out endpoint) && endpoint.Port > 0;
    }

    /// <summary>Resolves a comma-separated list of at least one address.</summary>
    internal static List<IPEndPoint> ResolveAll(string option, string text)
    {
        string[] parts = text.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
        return parts.Length > 0
            ? [.. parts.Select(part => Resolve(option, part))]
            : throw new BadInputException($"{option}: is empty; {RemoteRemedy}");
    }
}
