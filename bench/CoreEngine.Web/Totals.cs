using System.Collections.Generic;

namespace CoreEngine.Web;

/// <summary>The state of "bench clients". The load tool compiles this file too, because it runs the replicas.</summary>
[Replicated]
internal sealed partial class Totals
{
    private readonly Table<string, long> _totals = [];

    [Command]
    public long Add(string item, int amount) => _totals[item] = _totals.GetValueOrDefault(item) + amount;
}
