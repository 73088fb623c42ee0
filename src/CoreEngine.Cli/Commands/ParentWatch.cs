using System;
using System.Threading.Tasks;

namespace CoreEngine.Cli.Commands;

/// <summary>
/// Detects that the parent has exited or closed this process's standard input, so that the child can stop.
/// </summary>
internal static class ParentWatch
{
    /// <summary>Calls back once, when the input has ended. Reads and drops what comes until then.</summary>
    internal static void Start(Action gone) => _ = Task.Run(async () =>
    {
        using var input = Console.OpenStandardInput();
        byte[] dropped = new byte[256];
        while (await input.ReadAsync(dropped) > 0)
        {
        }

        gone();
    });
}
