using System;
using System.Runtime;
using System.Threading;
using CoreEngine.Cli.Bench;

namespace CoreEngine.Load;

internal static class Warmup
{
    private const double QuietSeconds = 0.5;
    private const double CompilingSecondsMax = 10;

    /// <summary>So much time under load, and as much more as it takes until this process compiles no more: whoever
    /// embeds the engine runs for days, and a row of seconds must not be measured in the code of the first ones.
    /// </summary>
    internal static void Run(double seconds)
    {
        Stretch.Pass(seconds, CancellationToken.None);
        double left = CompilingSecondsMax;
        TimeSpan compiled;
        do
        {
            compiled = JitInfo.GetCompilationTime();
            Stretch.Pass(QuietSeconds, CancellationToken.None);
            left -= QuietSeconds;
        }
        while (left > 0 && (JitInfo.GetCompilationTime() - compiled).TotalSeconds > QuietSeconds / 100);
    }
}
