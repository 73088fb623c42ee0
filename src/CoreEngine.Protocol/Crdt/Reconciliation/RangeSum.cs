namespace CoreEngine.Protocol.Crdt.Reconciliation;

/// <summary>The sum of a range's entry hashes, modulo 2^64, and the number of its entries.</summary>
internal readonly record struct RangeSum(ulong Hash, int Count);
