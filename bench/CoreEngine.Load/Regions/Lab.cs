using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using System.Threading;
using Microsoft.Win32.SafeHandles;

namespace CoreEngine.Load.Regions;

/// <summary>The path between two hosts. <paramref name="Mbit"/> applies to each direction; 0 sets no limit.</summary>
internal readonly record struct Link(int RoundTripMs, int Mbit = 0)
{
    public override string ToString() => $"{(Mbit == 0 ? "unlimited" : $"{Mbit} Mbit/s")} at {RoundTripMs} ms";
}

/// <summary>The links and disks that a cluster starts with. HotStuff has four hosts, and Raft three.</summary>
internal sealed record LabOptions(Link Link, int Mtu = 1500, bool HasSlowDisks = false, bool IsHotStuff = false);

/// <summary>Hosts, numbered from 0: network namespaces that reach only each other, each with a disk.</summary>
internal sealed class Lab : IDisposable
{
    internal const int QueueMs = 100;

    /// <summary>The side of the square of paths in forwarder.c.</summary>
    private const int HostsMax = 4;

    // The fields of a path in forwarder.c, and of the disk in slow_disk.c.
    private const int DelayNs = 0, BytesPerSecond = 1, QueueNs = 2, CarriedBytes = 3, PathFields = 4;
    private const int FlushUs = 0, IsHung = 1;

    private readonly Helper _forwarder;
    private readonly List<Helper> _disks = [];

    internal Lab(Site site, LabOptions options)
    {
        Hosts = options.IsHotStuff ? [0, 1, 2, 3] : [0, 1, 2];
        Home = site.NewDirectory();
        Helper.Run("mount", "-t", "tmpfs", "regions", Home);
        foreach (int host in Hosts)
        {
            File.WriteAllBytes(NamespaceOf(host), []);
            Helper.Run("unshare", $"--net={NamespaceOf(host)}", "ip", "link", "set", "lo", "up");
            Directory.CreateDirectory(DiskOf(host));
            if (options.HasSlowDisks)
            {
                string store = Directory.CreateDirectory($"{DiskOf(host)}-store").FullName;
                _disks.Add(new Helper(site.SlowDisk, $"{DiskOf(host)}-state", store, DiskOf(host)));
            }
        }

        _forwarder = new Helper(site.Forwarder, Path.Combine(Home, "paths"), [.. Hosts.Select(NamespaceOf)]);
        foreach (int host in Hosts)
        {
            string script = $"ip link set wan up mtu {options.Mtu} txqueuelen 10000"
                + $" && ip addr add {AddressOf(host)}/32 dev wan && ip route add 10.77.0.0/24 dev wan congctl cubic";
            Helper.Run([.. Through(host), "sh", "-c", script]);
        }

        Shape(options.Link);
    }

    internal IReadOnlyList<int> Hosts { get; }

    internal string Home { get; }

    internal static IPAddress AddressOf(int host) => new([10, 77, 0, (byte)(host + 1)]);

    internal int[] Except(int host) => [.. Hosts.Where(other => other != host)];

    internal string DiskOf(int host) => Path.Combine(Home, $"disk-{host}");

    /// <summary>The launcher that runs a program on a host.</summary>
    internal string[] Through(int host) => ["nsenter", $"--net={NamespaceOf(host)}", "--"];

    /// <summary>A TCP socket on a host. A thread of its own enters the namespace, and ends.</summary>
    internal Socket OpenSocket(int host)
    {
        using SafeFileHandle space = File.OpenHandle(NamespaceOf(host));
        (Socket? socket, string? error) = (null, null);
        var thread = new Thread(() =>
        {
            if (NativeMethods.SetNamespace(space, NativeMethods.NetworkNamespace) != 0)
            {
                error = Marshal.GetLastPInvokeErrorMessage();
                return;
            }

            socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        });
        thread.Start();
        thread.Join();
        return socket ?? throw new IOException($"{NamespaceOf(host)} cannot be entered: {error}");
    }

    internal void Shape(Link link)
    {
        foreach (int host in Hosts)
        {
            Array.ForEach(Except(host), other => Shape(host, other, link));
        }
    }

    internal void Shape(int one, int other, Link link)
    {
        foreach (int path in (int[])[PathOf(one, other), PathOf(other, one)])
        {
            _forwarder[path + DelayNs] = link.RoundTripMs * 1_000_000L / 2;
            _forwarder[path + BytesPerSecond] = link.Mbit * 1_000_000L / 8;
            _forwarder[path + QueueNs] = QueueMs * 1_000_000L;
        }
    }

    /// <summary>The bytes of all IP packets that were delivered to a host.</summary>
    internal long CarriedTo(int host) => Except(host).Sum(from => _forwarder[PathOf(from, host) + CarriedBytes]);

    /// <summary>The bytes of all IP packets that were delivered from a host.</summary>
    internal long CarriedFrom(int host) => Except(host).Sum(to => _forwarder[PathOf(host, to) + CarriedBytes]);

    /// <summary>Sets the time of an fsync on all slow disks.</summary>
    internal void SetFsync(int milliseconds) => _disks.ForEach(disk => disk[FlushUs] = milliseconds * 1000L);

    internal void Hang(int host) => _disks[host][IsHung] = 1;

    /// <summary>Lets hung calls return: a process cannot exit while it is in one.</summary>
    internal void Unhang() => _disks.ForEach(static disk => disk[IsHung] = 0);

    public void Dispose()
    {
        _forwarder.Dispose();
        _disks.ForEach(static disk => disk.Dispose());
        Helper.Run("umount", "--lazy", Home);
    }

    private static int PathOf(int from, int to) => (from * HostsMax + to) * PathFields;

    private string NamespaceOf(int host) => Path.Combine(Home, $"net-{host}");
}
