using System;
using System.IO;
using System.Net;
using System.Net.Sockets;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load.Cluster;
using CoreEngine.Model;
using Spectre.Console;

namespace CoreEngine.Load.Hosts;

/// <summary>A host other than the first: runs one replica on the coordinator's commands.</summary>
internal static class HostsAgent
{
    private static readonly TimeSpan RetryEvery = TimeSpan.FromMilliseconds(200);

    /// <returns>Whether the whole run passed its checks.</returns>
    internal static async Task<bool> RunAsync(
        HostsPlan plan, ReplicaSettings own, TimeSpan wait, IAnsiConsole console, CancellationToken cancellationToken)
    {
        console.WriteLine($"host {own.Replica}: waiting for the coordinator at {own.AddressOf(1)}");
        using HostConnection coordinator = await ConnectAsync(own, wait, cancellationToken);
        string machine = $"{Machine.Describe()}; {Medium.Of(own.Directory)}; commit {BuildInfo.Commit()}";
        await coordinator.SendAsync(new HostHello(own.Replica, plan.Text, machine));
        HostWelcome welcome = await coordinator.ReceiveAsync<HostWelcome>(cancellationToken);
        if (!ClusterId.TryParse(welcome.Cluster, out ClusterId cluster))
        {
            throw new IOException($"the coordinator refused this host: {welcome.Error}");
        }

        Engine.Format(own.Directory, cluster, own.Replica);
        foreach ((string path, string text) in welcome.Files)
        {
            WriteSecret(Path.GetDirectoryName(own.Directory)!, path, text);
        }

        await using CancellationTokenRegistration stop = cancellationToken.Register(coordinator.StopReading);
        bool passed = await ReplicaHost.RunAsync(own, coordinator.Reader, coordinator.Writer) == 0
            && await coordinator.ReceiveAsync<bool>(cancellationToken);
        console.WriteLine($"{(passed ? "done" : "failed")}; the results are on {coordinator.Remote}");
        return passed;
    }

    private static async Task<HostConnection> ConnectAsync(
        ReplicaSettings own, TimeSpan wait, CancellationToken cancellationToken)
    {
        IPEndPoint target = own.AddressOf(1);
        long deadline = Environment.TickCount64 + (long)wait.TotalMilliseconds;
        while (true)
        {
#pragma warning disable CA2000 // The connection owns it, or it is disposed below.
            var socket = new Socket(target.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
#pragma warning restore CA2000

            // The coordinator accepts only the listed addresses.
            socket.Bind(new IPEndPoint(own.AddressOf(own.Replica).Address, 0));
            try
            {
                await socket.ConnectAsync(target, cancellationToken);
                return new HostConnection(socket);
            }
            catch (SocketException error)
            {
                socket.Dispose();
                if (Environment.TickCount64 > deadline)
                {
                    throw new IOException($"{target}: {error.Message}; run the same command on that host", error);
                }
            }

            await Task.Delay(RetryEvery, cancellationToken);
        }
    }

    private static void WriteSecret(string home, string path, string text)
    {
        string file = Path.GetFullPath(path, home);
        if (!file.StartsWith(Path.Join(home, "/"), StringComparison.Ordinal))
        {
            throw new IOException($"the coordinator sent the file {path}, which is outside {home}");
        }

        Directory.CreateDirectory(Path.GetDirectoryName(file)!);
        File.WriteAllText(file, text);
        if (!OperatingSystem.IsWindows())
        {
            File.SetUnixFileMode(file, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        }
    }
}
