using System.Linq;
using BenchmarkDotNet.Attributes;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Bench;

/// <summary>How far a quorum has come: asked at every acknowledgement.</summary>
public class QuorumBenchmarks
{
    private QuorumSystem _quorum = new([1]);
    private ulong[] _values = [];

    [Params(3, 5, 7)]
    public int Voters { get; set; }

    [GlobalSetup]
    public void Fill()
    {
        _quorum = new QuorumSystem([.. Enumerable.Range(1, Voters).Select(static id => (uint)id)]);
        _values = [.. Enumerable.Range(1, Voters).Select(static id => (ulong)(id * 7919 % 101))];
    }

    [Benchmark]
    public ulong Reached() => _quorum.Reached(_values);

    [Benchmark]
    public bool IsQuorum() => _quorum.IsQuorum(0b11);
}
