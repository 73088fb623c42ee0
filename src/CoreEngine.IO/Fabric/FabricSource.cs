using System;
using System.Linq;
using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using CoreEngine.IO.Transport;

namespace CoreEngine.IO.Fabric;

/// <summary>Where a provider opens its endpoint. If both parts are null, the provider chooses.</summary>
/// <param name="Address">A local IP address.</param>
/// <param name="Domain">A libfabric domain, which is usually an RDMA device.</param>
internal readonly record struct FabricSource(IPAddress? Address, string? Domain = null)
{
    /// <summary>Reads <see cref="FabricOptions.Interface"/> as an IP address, a network interface or a domain, in that
    /// order. Without it, a provider that uses IP addresses takes the listen address.</summary>
    /// <exception cref="InvalidOperationException">Peers could not or must not reach the result.</exception>
    internal static FabricSource Find(FabricOptions fabric, TransportOptions transport)
    {
        bool usesIp = !fabric.IsSharedMemory && !fabric.Provider.Contains("efa", StringComparison.Ordinal);
        IPAddress? address = !usesIp ? null : fabric.Interface is { } name ? AddressOf(name) : transport.Listen.Address;
        if (IPAddress.Any.Equals(address) || IPAddress.IPv6Any.Equals(address))
        {
            throw new InvalidOperationException(
                $"the fabric transport cannot give the wildcard address {address} to its peers; set FabricInterface "
                + "to the network interface that reaches them, such as eth0");
        }

        bool isAllowed = fabric.Interface is null
            || (address is null ? transport.TrustedNetwork : transport.Allows(address));
        return isAllowed
            ? new FabricSource(address, address is null ? fabric.Interface : null)
            : throw new InvalidOperationException(
                $"FabricInterface is {fabric.Interface}, but {LoopbackRule.Explain(LoopbackCause.Fabric)}");
    }

    /// <summary>The location for an error message, with a leading space; empty if the provider chooses.</summary>
    public override string ToString() =>
        Address is not null ? $" at {Address}" : Domain is not null ? $" on '{Domain}'" : string.Empty;

    /// <returns>Null if the name is neither an address nor a network interface.</returns>
    private static IPAddress? AddressOf(string name)
    {
        if (IPAddress.TryParse(name, out IPAddress? address))
        {
            return address;
        }

        NetworkInterface? found = Array.Find(NetworkInterface.GetAllNetworkInterfaces(), one => one.Name == name);
        if (found is null)
        {
            return null;
        }

        // A link-local address names an interface index of this machine, which means nothing to a peer.
        return found.GetIPProperties().UnicastAddresses.Select(static one => one.Address)
            .Where(static one => !one.IsIPv6LinkLocal)
            .OrderBy(static one => one.AddressFamily != AddressFamily.InterNetwork)
            .FirstOrDefault()
            ?? throw new InvalidOperationException(
                $"FabricInterface is {name}, which has no IP address; assign one, or name another interface");
    }
}
