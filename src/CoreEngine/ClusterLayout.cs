using System;
using System.Globalization;
using System.Linq;
using System.Net;
using CoreEngine.Model;
using CoreEngine.Settings;

namespace CoreEngine;

/// <summary>A cluster as a number of replicas and a pattern for their addresses, equal on all machines.</summary>
/// <param name="Address">Has <c>{id}</c> for the replica ID, or <c>{n}</c> for an ordinal from 0.</param>
internal sealed record ClusterLayout(int Replicas, string Address)
{
    private static readonly uint[] AllIds = [.. Enumerable.Range(1, Limits.ReplicasMax).Select(static id => (uint)id)];

    internal Peer PeerOf(uint replica) => Peer.Parse(replica, AddressOf(replica));

    /// <summary>The wanted replicas, and this one even if it is about to be retired.</summary>
    internal Peer[] PeersWith(uint replica) => [.. AllIds.Take(Replicas).Union([replica]).Select(PeerOf)];

    /// <summary>Checks the layout, and finds this machine's replica ID.</summary>
    /// <param name="configured">The ID from the settings, or 0.</param>
    /// <param name="fail">Gets the key and the error of each mistake.</param>
    /// <returns>0 after a mistake.</returns>
    internal uint Identify(uint configured, string hostName, Action<string, string> fail)
    {
        uint[] named = ReplicasOn(hostName);
        uint replica = configured == 0 && named is [var only] ? only : configured;
        (string Key, string Error)? mistake = FindMistake(replica) ?? named switch
        {
            _ when replica == 0 => ("Replica", $"is required, because the host name '{hostName}' does not select one "
                + $"replica in '{Address}'. Set this machine's ID, from 1, or name the machine as in the pattern"),
            [var other] when other != replica => ("Replica", $"is {replica}, but '{hostName}' is the host of replica "
                + $"{other}. Remove the setting; {{n}} in the address counts from 0, and {{id}} from 1"),
            _ => null,
        };
        if (mistake is var (key, error))
        {
            fail(key, error);
        }

        return mistake is null ? replica : 0;
    }

    /// <summary>The IDs whose address names this host.</summary>
    internal uint[] ReplicasOn(string hostName) =>
        Array.FindAll(AllIds, id => HasAddress(id) && IsOn(PeerOf(id), hostName));

    /// <summary>Turns the layout on, and puts the replica's number into its paths.</summary>
    internal EngineOptions Expand(EngineOptions options) => options with
    {
        Layout = this,
        Directory = Expand(options.Directory, options.Replica),
        TransportSecurity = options.TransportSecurity is not { } tls ? null : tls with
        {
            CertificateFile = Expand(tls.CertificateFile ?? "", options.Replica),
            KeyFile = Expand(tls.KeyFile ?? "", options.Replica),
        },
    };

    internal bool HasAddress(uint replica) => replica is > 0 and <= Limits.ReplicasMax
        && Peer.TryParseEndPoint(AddressOf(replica), out EndPoint? address) && !MemberAddress.IsWildcard(address);

    internal static string ExplainCount(int replicas) => $"must be from 1 to {Limits.ReplicasMax}, but is {replicas}";

    private (string, string)? FindMistake(uint replica) =>
        Replicas is < 1 or > Limits.ReplicasMax ? (nameof(Replicas), ExplainCount(Replicas))
        : replica > Limits.ReplicasMax ? ("Replica", $"must be from 1 to {Limits.ReplicasMax} if Replicas is set")
        : AddressOf(1) == AddressOf(2) || !AllIds.Take(int.Max(Replicas, (int)replica)).All(HasAddress)
        ? (nameof(Address), AddressText.Explain(Address, "a host and port with {id} for the replica ID or {n} for an "
            + "ordinal from 0, such as orders-{n}.orders-peers:7101 or localhost:710{id}"))
        : null;

    private string AddressOf(uint replica) => Expand(Address.Trim(), replica);

    internal static string Expand(string pattern, uint replica) => pattern
        .Replace("{id}", replica.ToString(CultureInfo.InvariantCulture), StringComparison.Ordinal)
        .Replace("{n}", (replica - 1).ToString(CultureInfo.InvariantCulture), StringComparison.Ordinal);

    internal static bool IsOn(Peer peer, string hostName) => peer.EndPoint is DnsEndPoint name
        && name.Host.Split('.')[0].Equals(hostName.Split('.')[0], StringComparison.OrdinalIgnoreCase);
}
