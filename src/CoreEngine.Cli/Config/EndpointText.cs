using System;
using System.Collections.Generic;
using System.Linq;
using System.Net;
using System.Net.Sockets;
using CoreEngine.Settings;

namespace CoreEngine.Cli.Config;

/// <summary>The addresses that the tool connects to.</summary>
internal static class EndpointText
{
    /// <summary>The tool takes localhost as 127.0.0.1, and leaves other names unresolved.</summary>
    internal static EndPoint? ParseRemote(string text) => AddressText.ParseLocal(text) ?? AddressText.ParseRemote(text);

    /// <exception cref="BadInputException">The text is invalid.</exception>
    internal static EndPoint Parse(string option, string text) =>
        ParseRemote(text) ?? throw new BadInputException($"{option}: {AddressText.Explain(text, AddressText.Remote)}");

    /// <summary>Reads a command-line address and resolves it once, preferring IPv4.</summary>
    /// <exception cref="BadInputException">The text is invalid or the name does not resolve.</exception>
    internal static IPEndPoint Resolve(string option, string text)
    {
        EndPoint endpoint = Parse(option, text);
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

    /// <summary>Resolves a comma-separated list of at least one address.</summary>
    internal static List<IPEndPoint> ResolveAll(string option, string text)
    {
        string[] parts = text.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
        return parts.Length > 0
            ? [.. parts.Select(part => Resolve(option, part))]
            : throw new BadInputException($"{option}: is empty; expected {AddressText.Remote}");
    }
}
