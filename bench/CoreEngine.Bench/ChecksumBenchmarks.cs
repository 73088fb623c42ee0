using BenchmarkDotNet.Attributes;
using CoreEngine.IO.Log;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Bench;

/// <summary>CRC-32C of what records, pages and batches are made of.</summary>
public class ChecksumBenchmarks
{
    private byte[] _bytes = [];

    [Params(64, 512, LogFormat.PageBytes, 256 * 1024)]
    public int Bytes { get; set; }

    [GlobalSetup]
    public void Fill() => _bytes = new byte[Bytes];

    [Benchmark]
    public uint Compute() => Crc32C.Compute(_bytes);
}

/// <summary>Pages of the log and records of entries.</summary>
public class PageBenchmarks
{
    private const uint Salt = 7;

    private readonly byte[] _page = new byte[LogFormat.PageBytes];
    private readonly byte[] _sealed = new byte[LogFormat.PageBytes];
    private readonly byte[] _command = new byte[16];
    private readonly byte[] _record = new byte[EntryCodec.RecordSize(EntryFlags.None, 16)];

    public PageBenchmarks() => Page.Seal(_sealed, new SegmentGeneration(Salt), LogFormat.FirstLsn);

    /// <summary>Stamps, tag and checksum.</summary>
    [Benchmark]
    public uint SealPage() => Page.Seal(_page, new SegmentGeneration(Salt), LogFormat.FirstLsn);

    [Benchmark]
    public bool CheckPage() =>
        Page.Check(_sealed, new SegmentGeneration(Salt), LogFormat.FirstLsn) == PageFinding.Sound;

    /// <summary>A command of 16 bytes as disk and followers take it.</summary>
    [Benchmark]
    public byte WriteRecord()
    {
        EntryCodec.Write(_record, 1, 2, 3, 4, EntryFlags.None, default, _command);
        return _record[0];
    }
}
