using System.Reflection;
using System.Threading.Tasks;
using Xunit.Runner.InProc.SystemConsole;
using static System.Reflection.BindingFlags;

namespace CoreEngine.TestSupport;

/// <summary>Starts a test project that is also a program. Its project file names that class as OwnProgram.</summary>
internal static class EntryPoint
{
    private static async Task<int> Main(string[] arguments)
    {
        // The test runner passes a file of options, or options with one dash.
        if (arguments is [['@', ..] or ['-', not '-', ..], ..])
        {
            return await ConsoleRunner.Run(arguments);
        }

        MethodInfo main = typeof(OwnProgram).GetMethod(nameof(Main), NonPublic | Static)!;
        object? result = main.Invoke(null, DoNotWrapExceptions, null, [arguments], null);
        await (result as Task ?? Task.CompletedTask);
        return result is Task<int> code ? await code : result as int? ?? 0;
    }
}
