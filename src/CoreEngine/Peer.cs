using System;
using System.Diagnostics.CodeAnalysis;
using System.Net;
using CoreEngine.IO.Transport;
using CoreEngine.Settings;

namespace CoreEngine;

/// <summary>Another replica of the cluster.</summary>
public sealed record Peer
{
    /// <summary>Creates a peer with an IP address.</summary>
    /// <param name="Replica">Its replica ID.</param>
    /// <param name="Address">The endpoint at which other replicas reach it.</param>
    public Peer(uint Replica, IPEndPoint Address) => (this.Replica, EndPoint) = (Replica, Address);

    /// <summary>Creates a peer with a host name or an IP address. A name is resolved for every connection attempt,
    /// and need not resolve yet.</summary>
    /// <param name="replica">Its replica ID.</param>
    /// <param name="endPoint">A <see cref="DnsEndPoint"/> or an <see cref="IPEndPoint"/>.</param>
    /// <exception cref="ArgumentException">The endpoint has another type, or its host name is invalid.</exception>
    public Peer(uint replica, EndPoint endPoint)
    {
        ArgumentNullException.ThrowIfNull(endPoint);
        (Replica, EndPoint) = (replica, PeerAddress.Normalize(endPoint));
    }

    /// <summary>The replica ID.</summary>
    public uint Replica { get; init; }

    /// <summary>The host name or IP address, with the port, at which other replicas reach it.</summary>
    public EndPoint EndPoint { get; private init; }

    /// <summary>The <see cref="EndPoint"/> of a peer that has an IP address.</summary>
    /// <exception cref="InvalidOperationException">The peer has a host name.</exception>
    public IPEndPoint Address
    {
        get => EndPoint is DnsEndPoint
            ? throw new InvalidOperationException($"Peer {Replica} has the host name {EndPoint}. Use Peer.EndPoint.")
            : (IPEndPoint)EndPoint;
        init => EndPoint = value;
    }

    /// <summary>Creates a peer from text such as <c>node2:7101</c>, <c>10.0.0.2:7101</c> or
    /// <c>[::1]:7101</c>.</summary>
    /// <exception cref="FormatException">The text is not a host with a port from 1 to 65535.</exception>
    public static Peer Parse(uint replica, string address) => TryParseEndPoint(address, out EndPoint? endPoint)
        ? new Peer(replica, endPoint)
        : throw new FormatException(
            $"The address of peer {replica} {AddressText.Explain(address ?? "", AddressText.Remote)}.");

    /// <summary>Parses an address as <see cref="Parse"/> does, without resolving it.</summary>
    /// <returns>Whether the text is valid.</returns>
    internal static bool TryParseEndPoint(string? text, [NotNullWhen(true)] out EndPoint? endPoint) =>
        PeerAddress.TryParse(text, out endPoint);

    /// <summary>Returns the replica ID and the IP address.</summary>
    /// <exception cref="InvalidOperationException">The peer has a host name.</exception>
    public void Deconstruct(out uint Replica, out IPEndPoint Address) =>
        (Replica, Address) = (this.Replica, this.Address);

    /// <inheritdoc/>
    public override string ToString() => $"Peer {{ Replica = {Replica}, Address = {EndPoint} }}";
}
