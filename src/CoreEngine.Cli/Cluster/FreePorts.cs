using System;
using System.Collections.Generic;
using System.Linq;
using System.Net;
using System.Net.Sockets;

namespace CoreEngine.Cli.Cluster;

/// <summary>Finds loopback ports that were free a moment ago. A process never gets the same port twice.</summary>
/// <remarks>Test projects compile this file too, so it uses only the base library.</remarks>
internal static class FreePorts
{
    // Below the ephemeral range, so that no outgoing connection takes a port while its server is down.
    private const int First = 10_000;
    private const int End = 30_000;
    private const int TriesMax = 256;

    private static readonly HashSet<int> Tried = [];

    internal static int[] Find(int count) => [.. Enumerable.Range(0, count).Select(static _ => Below(1) + 1)];

    internal static IPEndPoint[] Addresses(int count) =>
        [.. Find(count).Select(static port => new IPEndPoint(IPAddress.Loopback, port))];

    /// <summary>A number such that the <paramref name="count"/> ports above it are free.</summary>
    /// <exception cref="InvalidOperationException">Almost all ports are taken.</exception>
    internal static int Below(int count)
    {
        for (int i = 0; i < TriesMax; i++)
        {
            int port = Random.Shared.Next(First, End);
            if (Enumerable.Range(port, count).All(TryTake))
            {
                return port - 1;
            }
        }

        throw new InvalidOperationException($"no free port between {First} and {End} after {TriesMax} tries");
    }

    private static bool TryTake(int port)
    {
        lock (Tried)
        {
            if (!Tried.Add(port))
            {
                return false;
            }
        }

        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.Bind(new IPEndPoint(IPAddress.Loopback, port));
            return true;
        }
        catch (SocketException error) when (error.SocketErrorCode
            is SocketError.AddressAlreadyInUse or SocketError.AccessDenied)
        {
            return false;
        }
    }
}
