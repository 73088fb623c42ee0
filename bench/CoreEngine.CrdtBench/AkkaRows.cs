using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using Akka.DistributedData;

namespace CoreEngine.CrdtBench;

/// <summary>The same calls on one of three replicas of a document, and then on one of three Akka.NET nodes.</summary>
internal static class AkkaRows
{
    private const int SetSize = 10_000;
    private const int InFlight = 1024;

    private enum Row
    {
        CounterRead,
        RegisterRead,
        Contains,
        Count,
        Increment,
        Assign,
        Add,
        SerialIncrement,
    }

    internal static async Task RunAsync(Report report, string directory)
    {
        string[] elements = Replicas.Elements(SetSize);
        Dictionary<Row, Cost> ours = await MeasureDocumentAsync(directory, elements);
        Dictionary<Row, Cost> theirs = await MeasureAkkaAsync(elements);

        report.Heading("Local reads, one at a time", "CoreEngine", "Akka.NET");
        Print("Counter", Row.CounterRead, atLeast: 1);
        Print("Register", Row.RegisterRead, atLeast: 1);
        Print($"Contains, set of {SetSize:N0}", Row.Contains, atLeast: 1);
        Print($"Count, set of {SetSize:N0}", Row.Count, atLeast: 1);

        report.Heading($"Writes, {InFlight:N0} in flight: copies: 1 on disk, Akka in memory", "CoreEngine", "Akka.NET");
        Print("Increment", Row.Increment, atLeast: null);
        Print("Register", Row.Assign, atLeast: null);
        Print($"Add, set of {SetSize:N0}", Row.Add, atLeast: null);

        report.Heading("Writes, one at a time: copies: 1 on disk, Akka in memory", "CoreEngine", "Akka.NET");
        Print("Increment", Row.SerialIncrement, atLeast: null);

        void Print(string name, Row row, double? atLeast)
        {
            (Cost our, Cost their) = (ours[row], theirs[row]);
            report.Ratio(name, our.PerSecond, their.PerSecond, "per s", our.PerSecond / their.PerSecond, atLeast);
            report.Ratio("  CPU", our.CpuNs, their.CpuNs, "ns", their.CpuNs / our.CpuNs, atLeast);
            report.Figures("  allocated", our.Bytes, their.Bytes, "B");
        }
    }

    private static async Task<Dictionary<Row, Cost>> MeasureDocumentAsync(string directory, string[] elements)
    {
        await using Replicas replicas = await Replicas.OpenAsync(directory, 3);
        DocumentCounter counter = replicas.Document.Counter("counter");
        DocumentRegister register = replicas.Document.Register("register");
        _ = await counter.AddAsync(1);
        _ = await register.SetAsync("value");
        DocumentSet set = await replicas.FillAsync("set", elements);
        return new Dictionary<Row, Cost>
        {
            [Row.CounterRead] = await Cost.OfAsync(1, _ => counter.ReadAsync(), static read => read.Value == 1),
            [Row.RegisterRead] = await Cost.OfAsync(1, _ => register.ReadAsync(), static read => read.Value == "value"),
            [Row.Contains] = await Cost.OfAsync(
                1, i => set.ContainsAsync(elements[i % SetSize]), static read => read.Value),
            [Row.Count] = await Cost.OfAsync(1, _ => set.CountAsync(), static read => read.Value == SetSize),
            [Row.SerialIncrement] = await WriteAsync(1, _ => counter.AddAsync(1, copies: 1)),
            [Row.Increment] = await WriteAsync(InFlight, _ => counter.AddAsync(1, copies: 1)),
            [Row.Assign] = await WriteAsync(InFlight, i => register.SetAsync(elements[i % SetSize], copies: 1)),
            [Row.Add] = await WriteAsync(InFlight, i => set.AddAsync(elements[i % SetSize], copies: 1)),
        };

        async Task<Cost> WriteAsync(int inFlight, Func<long, ValueTask<DocumentReceipt>> write)
        {
            Cost cost = await Cost.OfAsync(inFlight, write, Replicas.IsDone);
            await replicas.SettleAsync();
            return cost;
        }
    }

    /// <summary>The set comes last, because its gossip would slow the other rows.</summary>
    private static async Task<Dictionary<Row, Cost>> MeasureAkkaAsync(string[] elements)
    {
        await using AkkaCluster akka = await AkkaCluster.StartAsync();
        var counter = new PNCounterKey("counter");
        var register = new LWWRegisterKey<string>("register");
        var set = new ORSetKey<string>("set");
        var first = new LWWRegister<string>(akka.Self, "value");
        _ = await Increment();
        _ = await akka.UpdateAsync(register, first, static value => value);
        var costs = new Dictionary<Row, Cost>
        {
            [Row.CounterRead] = await Cost.OfAsync(1, _ => akka.GetAsync(counter), got => got.Get(counter).Value == 1),
            [Row.RegisterRead] = await Cost.OfAsync(
                1, _ => akka.GetAsync(register), got => got.Get(register).Value == "value"),
            [Row.SerialIncrement] = await WriteAsync(1, _ => Increment()),
            [Row.Increment] = await WriteAsync(InFlight, _ => Increment()),
            [Row.Assign] = await WriteAsync(InFlight, i => akka.UpdateAsync(
                register, first, value => value.WithValue(akka.Self, elements[i % SetSize]))),
        };
        _ = await akka.UpdateAsync(set, ORSet<string>.Empty, empty =>
            elements.Aggregate(empty, (filled, element) => filled.Add(akka.Self, element).ResetDelta()));
        long next = 0;
        costs[Row.Contains] = await Cost.OfAsync(
            1, _ => akka.GetAsync(set), got => got.Get(set).Contains(elements[next++ % SetSize]));
        costs[Row.Count] = await Cost.OfAsync(1, _ => akka.GetAsync(set), got => got.Get(set).Count == SetSize);
        costs[Row.Add] = await WriteAsync(InFlight, i => akka.UpdateAsync(
            set, ORSet<string>.Empty, value => value.Add(akka.Self, elements[i % SetSize])));
        return costs;

        ValueTask<IUpdateResponse> Increment() =>
            akka.UpdateAsync(counter, PNCounter.Empty, value => value.Increment(akka.Self, 1));

        static Task<Cost> WriteAsync(int inFlight, Func<long, ValueTask<IUpdateResponse>> write) =>
            Cost.OfAsync(inFlight, write, static response => response.IsSuccessful);
    }
}
