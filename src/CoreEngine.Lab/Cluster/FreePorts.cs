using System;
using System.Collections.Generic;
using System.Linq;
using System.Net;
using System.Net.Sockets;

namespace CoreEngine.Cli.Cluster;

/// <summary>Finds loopback ports that were free a moment ago. A process never gets the same port twice.</summary>
/// <remarks>Each process draws from blocks of its own, so that it cannot take the port of another's stopped server.
/// Test projects compile this file too, so it uses only the base library.</remarks>
internal static class FreePorts
{
    // Below the ephemeral range, so that no outgoing connection takes a port while its server is down.
    private const int First = 10_000;
    private const int Blocks = 200;
    private const int BlockSize = 100;
    private const int TriesMax = 256;

    /// <summary>A UDP socket on the first port of a block claims it until the process ends.</summary>
    private static readonly List<Socket> Claims = [];
    private static int _next;
    private static int _end;

    internal static int[] Find(int count) => [.. Enumerable.Range(0, count).Select(static _ => Below(1) + 1)];

    internal static IPEndPoint[] Addresses(int count) =>
        [.. Find(count).Select(static port => new IPEndPoint(IPAddress.Loopback, port))];

    /// <summary>A number such that the <paramref name="count"/> ports above it are free.</summary>
    /// <exception cref="InvalidOperationException">Almost all ports are taken.</exception>
    internal static int Below(int count)
    {
        lock (Claims)
        {
            for (int i = 0; i < TriesMax; i++)
            {
                if (_next + count > _end)
                {
                    TryClaimBlock();
                    continue;
                }

                int port = _next;
                _next += count;
                if (Enumerable.Range(port, count).All(IsFree))
                {
                    return port - 1;
                }
            }
        }

        throw new InvalidOperationException($"no {count} free ports in a row above {First} after {TriesMax} tries");
    }

    private static void TryClaimBlock()
    {
        int port = First + (Random.Shared.Next(Blocks) * BlockSize);
        var claim = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
        if (!TryBind(claim, port))
        {
            claim.Dispose();
            return;
        }

        Claims.Add(claim);
        _next = port;
        _end = port + BlockSize;
    }

    private static bool IsFree(int port)
    {
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        return TryBind(socket, port);
    }

    private static bool TryBind(Socket socket, int port)
    {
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
