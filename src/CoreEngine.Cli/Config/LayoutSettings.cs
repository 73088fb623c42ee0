using System;
using System.Net;
using System.Net.Sockets;

namespace CoreEngine.Cli.Config;

/// <summary>Derives one replica's settings from <c>replicas</c> and <c>address</c>.</summary>
internal static class LayoutSettings
{
    internal const string Conflict = "cannot be used with replicas and address, which take its place; remove it";

    /// <summary>Finds this machine's ID, and reports the settings that contradict the layout.</summary>
    /// <returns>0 if the file has no layout.</returns>
    internal static uint Identify(ReplicaConfig config, uint? flag, string? hostName, Complaints complaints)
    {
        Syntax.Check(
            flag is null || (config.Layout is not null && (config.Replica == 0 || config.Replica == flag)),
            "--replica: does not apply to --config, which has this setting");
        Syntax.Check(flag != 0, "--replica: is 0; replica IDs start at 1");
        if (config.Layout is not { } layout)
        {
            return 0;
        }

        complaints.Require(config.Options.Peers is [], "peers", Conflict);
        complaints.Require(!config.Options.Join, "join", Conflict);
        complaints.Require(config.Options.Advertise is null, "advertise", Conflict);
        complaints.Require(
            !config.IsHotStuff,
            "replicas",
            "cannot be used with HotStuff, where a wiped replica could vote again with its old key; list the members "
                + "in peers, and run 'coreengine format'");
        return layout.Identify(
            flag ?? config.Replica,
            hostName ?? Dns.GetHostName(),
            (key, error) => complaints.Add(key == "Replica" ? "replica or --replica" : key.ToLowerInvariant(), error));
    }

    internal static EngineOptions Apply(EngineOptions config, uint self)
    {
        if (config.Layout is not { } layout)
        {
            return config;
        }

        EndPoint own = layout.PeerOf(self).EndPoint;
        IPAddress local = config.IsLoopbackOnly ? IPAddress.Loopback
            : Socket.OSSupportsIPv6 ? IPAddress.IPv6Any : IPAddress.Any;
        return config with
        {
            Replica = self,
            Peers = Array.FindAll(layout.PeersWith(self), peer => peer.Replica != self),
            Advertise = own,
            Listen = config.Listen.Port > 0 ? config.Listen : own as IPEndPoint ?? new(local, ((DnsEndPoint)own).Port),
        };
    }
}
