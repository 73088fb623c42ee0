using System;
using System.CommandLine;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Resp;
using CoreEngine.Load.Peers;
using CoreEngine.Load.Regions;
using CoreEngine.Load.Resp;

namespace CoreEngine.Load.Cost;

/// <summary><c>cost</c>: what three replicas use at loads that are too light for batching.</summary>
internal sealed class CostCommand(BenchRun run)
{
    private const string Ours = "CoreEngine";
    private const string Bare = "no engine";
    private const string Floor = "floor";
    private const string Redis = "Redis";
    private const string Etcd = "etcd";
    private const int HostRate = 200;
    private const int ServerRate = 500;

    private static readonly string[] AllRows = ["hosts", "sizes", "server"];
    private static readonly Option<int> Rounds = Options.Of("--repetitions", "interleaved rounds", 5).Within(1, 100);
    private static readonly Option<double> Seconds = Options.Of("--seconds", "seconds per round", 2.0).Within(1, 600);
    private static readonly Option<string[]> Rows =
        Options.List("--rows", "what to measure", AllRows).AcceptOnlyFromAmong(AllRows);

    private readonly double _seconds = run.Get(Seconds);
    private readonly string[] _rows = run.Get(Rows)!;

    internal static Command Create() => BenchRun.Bind(
        new Command("cost", "CPU and context switches at light load, beside the bare I/O, Redis and etcd")
        {
            Rows, Rounds, Seconds, Options.Resp, Options.Home,
        },
        static run => new CostCommand(run).RunAsync());

    internal static void Require(string? problem)
    {
        if (problem is not null)
        {
            throw new IOException($"a write failed: {problem}");
        }
    }

    private static double Cpu(PacedCost cost) => cost.CpuUs;

    private static double Switches(PacedCost cost) => cost.Switches;

    private static Series Added(Runner<PacedCost> runner, Func<PacedCost, double> figure) =>
        new(runner[Ours].Zip(runner[Bare], (with, without) => figure(with) - figure(without)));

    private async Task<bool> RunAsync()
    {
        if (_rows is not ["server"])
        {
            using var service = new CounterService(run.PathOf("hosts"), isBare: false);
            run.Print($"first start: {await service.StartAsync(run.Stop)}");
            await WarmAsync(service);
            await (_rows.Contains("hosts") ? CompareHostsAsync(service) : Task.CompletedTask);
            await (_rows.Contains("sizes") ? PrintSizesAsync(service) : Task.CompletedTask);
            run.Print($"restart after a kill: {await service.StartAsync(run.Stop)}");
        }

        await (_rows.Contains("server") ? CompareServersAsync() : Task.CompletedTask);
        run.Print($"machine: {run.Others}");
        return true;
    }

    private static Task WarmAsync(CounterService service) =>
        JitWarmUp.RunAsync(service.Processes, () => service.MeasureAsync(HostRate, 3));

    private async Task CompareHostsAsync(CounterService service)
    {
        using var bare = new CounterService(run.PathOf("bare"), isBare: true);
        run.Print($"start without the engine: {await bare.StartAsync(run.Stop)}");
        await WarmAsync(bare);
        string floor = Helper.Compile(run.Home, "cost_floor", "-pthread");
        Runner<PacedCost> busy = await CompareAsync(
            $"three hosts, per write at {HostRate} a second",
            (Ours, () => service.MeasureAsync(HostRate, _seconds)),
            (Bare, () => bare.MeasureAsync(HostRate, _seconds)),
            (Floor, MeasureFloorAsync));
        Judge("CPU added / floor", Added(busy, Cpu).Over(busy.Of(Floor, Cpu)), 3);
        Judge("context switches", busy.Of(Ours, Switches), 130);

        _ = await service.MeasureAsync(0, 5);
        Runner<PacedCost> idle = await CompareAsync(
            "three hosts, per idle second",
            (Ours, () => service.MeasureAsync(0, _seconds)),
            (Bare, () => bare.MeasureAsync(0, _seconds)));
        Judge("switches added to a replica", Added(idle, it => it.Switches / CounterService.Instances), 90);

        async Task<PacedCost> MeasureFloorAsync()
        {
            string[] command = [floor, run.Home, $"{HostRate}", $"{(int)(HostRate * _seconds)}"];
            string cpuUs = (await ChildProcess.RunAsync(command)).RequireSuccess();
            return new(double.Parse(cpuUs, CultureInfo.InvariantCulture), 0, 0, HostRate, "");
        }
    }

    private async Task PrintSizesAsync(CounterService service)
    {
        const double AllMiB = CounterService.Instances * 1024.0 * 1024;
        run.Print("one host, with its web server:");
        foreach (int rate in (int[])[10, 200, 5000])
        {
            _ = await service.MeasureAsync(rate, rate > HostRate ? 3 * _seconds : 1);
            PacedCost cost = await service.MeasureAsync(rate, 3 * _seconds);
            service.Processes.ForEach(static it => it.Process.Refresh());
            run.Print($"  {cost.Rate,5:N0} writes/s: {cost.CpuUs * cost.Rate / 1e6 / CounterService.Instances:F2} "
                + $"cores, {service.Processes.Sum(static it => it.Process.WorkingSet64) / AllMiB:N0} MiB resident, "
                + $"{cost.DiskBytes * cost.Rate / AllMiB:F2} MiB/s to disk, {service.FileBytes / AllMiB:N0} MiB there");
        }
    }

    private async Task CompareServersAsync()
    {
        string tool = Options.RespTool(run.Get(Options.Resp))
            ?? throw new IOException("no command-line tool is built; name it with --resp");
        run.Print($"peer:    etcd {EtcdCluster.Version(Etcd)}");
        using var ours = new RespCluster(run.PathOf("resp"), tool, run.Stop);
        using var redis = new RedisServers(run.PathOf("redis"), replicas: 2, run.Stop);
        using var etcd = new EtcdCluster(run.PathOf(Etcd), run.Stop);
        await Task.WhenAll(ours.StartAsync(), redis.StartAsync(), etcd.StartAsync(Etcd));
        using var ourLink = RespConnection.Connect(ours.Leader);
        using var redisLink = RespConnection.Connect(redis.Primary);
        using var etcdLink = new GrpcChannel(etcd.Leader, EtcdCaller.Method);
        string value = new('x', 256);
        await JitWarmUp.RunAsync(ours.Processes, () => MeasureOursAsync(ServerRate));
        foreach ((int rate, double target) in ((int, double)[])[(ServerRate, 2.0), (0, 2.5)])
        {
            _ = await MeasureOursAsync(rate);
            Runner<PacedCost> runner = await CompareAsync(
                rate == 0 ? "three servers, per idle second" : $"three servers, per write at {rate} a second",
                (Ours, () => MeasureOursAsync(rate)),
                (Redis, () => PacedCost.MeasureAsync(redis.Processes, rate, _seconds, n => Set(redisLink, n))),
                (Etcd, () => PacedCost.MeasureAsync(etcd.Processes, rate, _seconds, Put)));
            Judge("CPU / Redis's", runner.Ratio(Ours, Redis, Cpu), target);
            run.Print($"  CPU / etcd's: {runner.Ratio(Ours, Etcd, Cpu)}");
        }

        Task<PacedCost> MeasureOursAsync(int rate) =>
            PacedCost.MeasureAsync(ours.Processes, rate, _seconds, n => Set(ourLink, n));

        void Set(RespConnection link, int number)
        {
            link.Begin(3);
            Array.ForEach(["SET", $"key{number % 1000}", value], link.Add);
            link.Flush();
            RespReply reply = link.Read();
            Require(reply.Type == RespReplyType.Simple ? null : $"{reply.String}");
        }

        void Put(int number)
        {
            byte[] frame = GrpcChannel.Frame(
            [
                .. EtcdCaller.Field(EtcdCaller.KeyField, Encoding.ASCII.GetBytes($"key{number % 1000}")),
                .. EtcdCaller.Field(EtcdCaller.ValueField, Encoding.ASCII.GetBytes(value)),
            ]);
            Require(etcdLink.CallAsync(frame, run.Stop).GetAwaiter().GetResult());
        }
    }

    private async Task<Runner<PacedCost>> CompareAsync(
        string title, params (string Name, Func<Task<PacedCost>> Measure)[] variants)
    {
        var runner = new Runner<PacedCost>(run.Get(Rounds));
        Array.ForEach(variants, it => runner.Add(it.Name, it.Measure));
        await runner.RunAsync(run.Stop);
        run.Print($"{title}:");
        foreach (string name in runner.Names)
        {
            PacedCost middle = runner[name].OrderBy(Cpu).ElementAt(runner[name].Count / 2);
            string detail = $", {middle.Switches:N0} switches, {middle.Rate:N0}/s ({middle.Threads})";
            run.Print($"  {name,-10} {middle.CpuUs,7:N0} us{(name == Floor ? "" : detail)}");
        }

        return runner;
    }

    private void Judge(string name, Series figure, double target) =>
        run.Print($"  {name}: {figure}; target {target}: {Verdict.Of(figure.Median <= target)}");
}
