using System.Net;

namespace CoreEngine.Peers;

/// <summary>Keeps wildcard addresses out of use: a replica can listen on one, but no peer can connect to it.</summary>
internal static class MemberAddress
{
    /// <summary>Whether the address is 0.0.0.0 or [::].</summary>
    internal static bool IsWildcard(IPEndPoint endpoint) =>
        endpoint.Address.Equals(IPAddress.IPv6Any) || endpoint.Address.MapToIPv6().Equals(IPAddress.Any.MapToIPv6());

    /// <summary>Parses the address in a stored configuration; null if it is missing or a wildcard.</summary>
    internal static IPEndPoint? Parse(string text) =>
        IPEndPoint.TryParse(text, out IPEndPoint? endpoint) && !IsWildcard(endpoint) ? endpoint : null;
}
