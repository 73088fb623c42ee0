using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Linq;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization.Metadata;

namespace CoreEngine.Typed.Json;

/// <summary>Constructs objects in place of the generated code, which overwrites the initializers of init-only and
/// required properties even if the JSON lacks them.</summary>
[UnconditionalSuppressMessage("Trimming", "IL2072", Justification = "the generated code constructs the type")]
internal static class ObjectBuilder
{
    /// <summary>The members that were read for each object whose constructor has not run yet.</summary>
    [ThreadStatic]
    private static Dictionary<object, List<(JsonMember Member, object? Value)>>? _pending;

    /// <summary>Returns two new instances, which show the initializers, or none if the constructor refuses.</summary>
    internal static object[] Samples(JsonTypeInfo type)
    {
        object Create() => type.ConstructorAttributeProvider is ConstructorInfo constructor
            ? constructor.Invoke([.. constructor.GetParameters().Select(static each => SampleOf(each.ParameterType))])
            : type.CreateObject?.Invoke() ?? JsonMember.DefaultOf(type.Type)!;
        return JsonContract.Attempt(Create) is { } first && JsonContract.Attempt(Create) is { } second
            ? [first, second]
            : [];
    }

    internal static void Forget() => _pending = null;

    /// <param name="cleared">Members that have their type's default if the JSON lacks them.</param>
    internal static void Install(JsonTypeInfo type, JsonMember[] members, JsonMember[] cleared)
    {
        var constructor = type.ConstructorAttributeProvider as ConstructorInfo;
        int count = constructor?.GetParameters().Length ?? 0;
        object Construct(object instance, object?[] arguments)
        {
            _ = constructor?.Invoke(instance, BindingFlags.DoNotWrapExceptions, null, arguments, null);
            Array.ForEach(cleared, member => member.Set!(instance, JsonMember.DefaultOf(member.Property.PropertyType)));
            return instance;
        }

        JsonMember[] stored = [.. members.Where(static each => each.Set is not null || each.Parameter is not null)];
        if (count == 0)
        {
            type.CreateObject = () => Construct(RuntimeHelpers.GetUninitializedObject(type.Type), []);
            Array.ForEach(stored, static member => member.Property.Set = member.Assign);
            return;
        }

        object?[] defaults = new object?[count];
        foreach (JsonMember member in stored)
        {
            member.Property.Set = (instance, value) => _pending![instance].Add((member, value));
            if (member.Parameter is { HasDefaultValue: true } parameter)
            {
                defaults[parameter.Position] = parameter.DefaultValue;
            }
        }

        Action<object> extend = ExtensionData.Defer(type, IsPending);
        (Action<object>? before, Action<object>? after) = (type.OnDeserializing, type.OnDeserialized);
        type.CreateObject = () => RuntimeHelpers.GetUninitializedObject(type.Type);
        type.OnDeserializing = static instance => (_pending ??= new(ReferenceEqualityComparer.Instance))[instance] = [];
        type.OnDeserialized = instance =>
        {
            _ = _pending!.Remove(instance, out List<(JsonMember Member, object? Value)>? read);
            object?[] arguments = [.. defaults];
            foreach ((JsonMember member, object? value) in read!)
            {
                if (member.Parameter is { } parameter)
                {
                    arguments[parameter.Position] = member.Comparer?.Apply(value) ?? value;
                }
            }

            _ = Construct(instance, arguments);
            before?.Invoke(instance);
            foreach ((JsonMember member, object? value) in read!.Where(static at => at.Member.Parameter is null))
            {
                member.Assign(instance, value);
            }

            extend(instance);
            after?.Invoke(instance);
        };
    }

    /// <summary>Constructors often refuse null and zero.</summary>
    internal static object? SampleOf(Type type) =>
        type == typeof(string) || type == typeof(decimal) || (type.IsPrimitive && type != typeof(nint))
            ? Convert.ChangeType(1, type, CultureInfo.InvariantCulture)
            : null;

    private static bool IsPending(object instance) => _pending?.ContainsKey(instance) == true;
}
